/**
 * An intruder who reaches every port but has no cluster key. He sends each node requests that only members may send,
 * with forged or missing signatures, while clients go on writing.
 */
import { say } from '../kernel/messages/message.ts';
import type { Message } from '../kernel/messages/message.ts';
import { createHash, randomBytes } from 'node:crypto';
import axios from 'axios';
import type { Member } from './workloads/member.ts';
import type { Stage } from './stage.ts';

const STATE = '/api/lattice/state';
const SYNC = '/api/lattice/sync';
const ANSWER_LIMIT_MS = 5_000;

/** Sends every forged request to this node, one after the other. */
export async function intrude(play: Stage, victim: Member): Promise<void> {
  for (const attempt of await attemptsOn(victim, play.members)) await knock(play, victim, attempt);
}

interface Attempt {
  readonly what: Message;
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | null;
}

async function attemptsOn(victim: Member, members: readonly Member[]): Promise<readonly Attempt[]> {
  const other = members.find((member) => member !== victim) ?? victim;
  const [{ peer_id: to }, { peer_id: member }] = await Promise.all([
    victim.client.status(),
    other.client.status(),
  ]);
  const body = randomBytes(64);
  return [
    { what: say('intruder.anonymous'), method: 'POST', path: SYNC, headers: {}, body },
    {
      what: say('intruder.forged-sync'),
      method: 'POST',
      path: SYNC,
      headers: claim(member, to, body),
      body,
    },
    {
      what: say('intruder.forged-state'),
      method: 'GET',
      path: STATE,
      headers: claim(member, to, Buffer.alloc(0)),
      body: null,
    },
    {
      what: say('intruder.zeros'),
      method: 'GET',
      path: STATE,
      headers: { ...claim(member, '', Buffer.alloc(0)), 'aethel-mac': '0'.repeat(64) },
      body: null,
    },
  ];
}

/** The headers that a member would send, with a random MAC. */
function claim(member: string, to: string, body: Buffer): Readonly<Record<string, string>> {
  return {
    'aethel-member': member,
    ...(to === '' ? {} : { 'aethel-to': to }),
    'aethel-time': String(Date.now()),
    'aethel-nonce': randomBytes(16).toString('hex'),
    'aethel-digest': createHash('sha256').update(body).digest('hex'),
    'aethel-mac': randomBytes(32).toString('hex'),
  };
}

/** Records the answer, if there is one. The checker requires one answer from each node. */
async function knock({ history }: Stage, { node }: Member, attempt: Attempt): Promise<void> {
  const { what, method, path, headers, body } = attempt;
  const at = history.now();
  try {
    const { status } = await axios.request({
      url: `${node.url}${path}`,
      method,
      headers: { ...headers, ...(body === null ? {} : { 'content-type': 'application/octet-stream' }) },
      data: body,
      timeout: ANSWER_LIMIT_MS,
      proxy: false,
      maxRedirects: 0,
      responseType: 'arraybuffer',
      validateStatus: () => true,
    });
    history.add({ type: 'intrusion', node: node.name, what, status }, at);
  } catch {
    // A node that does not answer let nobody in.
  }
}
