/** Single requests that a fault sends to a node, each over its own connection. */
import http from 'node:http';
import type { PortReaction } from 'aethel-chaos/plugin';
import { LatticeClient } from './client.ts';
import { TRIAL_KEYS } from './trial-keys.ts';

/** A healthy node may take this long to respond if the machine is busy. */
const RESPONSE_LIMIT_MS = 5_000;
const TIMEOUT_MS = 3_000;
/** Enough keys that large values under them exceed the free space of any store. */
const KEYS = 200;
/** The problems with which a node refuses a write before the write reaches its disk. */
const REFUSALS_BEFORE_DISK: readonly string[] = [
  'urn:aethel:problem:healing',
  'urn:aethel:problem:not-admitted',
  'urn:aethel:problem:bad-clock',
  'urn:aethel:problem:identity-in-use',
];
let count = 0;

interface Asked {
  readonly url: string;
  readonly apiToken: string | null;
}

/** A node that starts on a busy machine answers after seconds. */
export const START_ANSWER_LIMIT_MS = 20_000;

/** @returns whether the node at this address answers `/health` */
export async function answers(url: string): Promise<boolean> {
  return (await ask(url, RESPONSE_LIMIT_MS)) === 'answered';
}

export async function ask(url: string, limitMs: number): Promise<PortReaction> {
  return new Promise((resolve) => {
    let connected = false;
    // A node with TLS answers `/health` without it too.
    const plain = url.replace('https:', 'http:');
    const request = http.get(`${plain}/health`, { agent: false, timeout: limitMs }, (response) => {
      response.resume();
      resolve('answered');
    });
    request.once('socket', (socket) => socket.once('connect', () => (connected = true)));
    request.once('timeout', () => request.destroy());
    request.once('error', () => resolve(connected ? 'silent' : 'refused'));
  });
}

/** Its current time; null if it does not answer */
export async function timeOf(node: Asked): Promise<number | null> {
  return asking(node, (client) => client.time()).catch(() => null);
}

/**
 * @param characters how large the value is
 * @returns null if the node refuses the write for a reason that says nothing about the state of its disk
 */
export async function tryWriteTo(
  node: Asked,
  characters: number,
): Promise<{ readonly isAccepted: boolean; readonly answer: string } | null> {
  count += 1;
  const key = `${TRIAL_KEYS}${count % KEYS}`;
  const result = await asking(node, (client) => client.put(key, 'x'.repeat(characters)));
  if (REFUSALS_BEFORE_DISK.includes(result.problemType ?? '')) return null;
  return result.outcome === 'ok'
    ? { isAccepted: true, answer: 'taken' }
    : { isAccepted: false, answer: `${result.outcome}: ${result.reason}` };
}

export async function asking<T>(
  { url, apiToken }: Asked,
  question: (client: LatticeClient) => Promise<T>,
  timeoutMs = TIMEOUT_MS,
): Promise<T> {
  const client = new LatticeClient(() => url, apiToken, { timeoutMs });
  try {
    return await question(client);
  } finally {
    client.close();
  }
}
