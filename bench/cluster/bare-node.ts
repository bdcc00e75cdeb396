/**
 * The minimum cost of a replicated write with Node and the libraries that our nodes use. For a group of writes: HTTP,
 * one flush and one Merkle root. For a message of gossipsub: one signature, and one verification on each other node.
 * For a record: bare-state.ts. It has no versions and no conflicts, watches no member, and repairs nothing. Receivers
 * keep no journal, and compute a root only when they are asked for it.
 *
 *   node dist/bare-node.mjs '{"number":0,"http":8000,"p2p":[9000,9001],"directory":"…"}'
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { multiaddr } from '@multiformats/multiaddr';
import { systemClock } from '../../node/compose/machine.ts';
import { Arrivals } from '../../node/lungs/p2p/arrivals.ts';
import { P2P_DEFAULTS } from '../../node/lungs/p2p/options.ts';
import { messageOf, withRecipients } from '../../node/lungs/p2p/recipients.ts';
import { assembleStack, startStack } from '../../node/lungs/p2p/stack.ts';
import { RecentCount } from '../../node/protocol/gossip/recent-count.ts';
import { isNodeId, publicKeyOf } from '../../node/protocol/ids.ts';
import { identityFromSeed, SIGNATURE_BYTES, verifySignature } from '../../node/protocol/state/signature.ts';
import { Company, COMPANY_DEFAULTS } from '../../node/runtime/company.ts';
import { Journal } from '../../node/storage/journal.ts';
import { RUMORS_DEFAULTS } from '../../node/protocol/gossip/knobs.ts';
import { BareState, rootsOf, type BareRecord } from './bare-state.ts';

export interface BarePlace {
  readonly number: number;
  readonly http: number;
  /** of all nodes, by number */
  readonly p2p: readonly number[];
  readonly directory: string;
}

const TOPIC = 'bare';
const REDIAL_MS = 100;

const { number, http, p2p, directory } = JSON.parse(process.argv[2] ?? '') as BarePlace;
const identity = identityFromSeed(Buffer.alloc(32, number + 1));
const journal = new Journal(directory);
const state = new BareState(directory);
/** Spread writes are fastest with a wait of 1 ms; 0 and 3 were tried (ADR 83). */
const company = new Company({ ...COMPANY_DEFAULTS, waitMsMax: 1 });

interface Write {
  readonly record: BareRecord;
  readonly response: ServerResponse;
}

let writes: Write[] = [];
let isCommitting = false;
/** durable here, and not sent yet */
const fresh: BareRecord[] = [];

function bytesOf(records: readonly BareRecord[]): Buffer {
  return Buffer.from(records.map(({ line }) => line).join('\n'), 'latin1');
}

/** All writes that arrive during one flush share the next flush. */
async function commit(): Promise<void> {
  while (writes.length > 0) {
    if (!company.suffices(writes.length)) await pause(company.waitMsMax);
    const group = writes;
    writes = [];
    const records = group.map(({ record }) => record);
    const bytes = bytesOf(records);
    if (!journal.hasRoomFor(bytes)) journal.turn();
    const flushed = journal.appendAside(bytes);
    const text = `{"success":true,"merkle_root":"${state.trie.root()}"}`;
    await flushed;
    company.expect(group.length + writes.length);
    for (const { response } of group) response.end(text);
    fresh.push(...records);
    recent.add(group.length, performance.now());
    spread();
  }
  isCommitting = false;
}

const recent = new RecentCount(100);
let sentAt = 0;
let gapMs = 0;
let timer: NodeJS.Timeout | null = null;

/** Sends the new writes: at once while there are few writes, like our nodes. */
function spread(): void {
  if (timer !== null || fresh.length === 0) return;
  const now = performance.now();
  if (now < sentAt + gapMs) {
    timer = setTimeout(
      () => {
        timer = null;
        spread();
      },
      sentAt + gapMs - now,
    );
    return;
  }
  sentAt = now;
  gapMs = recent.at(now) > RUMORS_DEFAULTS.calmRecords ? RUMORS_DEFAULTS.gapMsMax : 0;
  const records = fresh.splice(0);
  const message = Buffer.concat([identity.sign(rootsOf(records)), bytesOf(records)]);
  void gossip.publish(TOPIC, withRecipients([], message));
}

function receive(peer: string, data: Uint8Array): void {
  const message = Buffer.from(messageOf(data) ?? []);
  const lines = message.toString('latin1', SIGNATURE_BYTES).split('\n');
  const roots = rootsOf(lines.map((line) => state.add(line)));
  if (!isNodeId(peer) || !verifySignature(message.subarray(0, SIGNATURE_BYTES), roots, publicKeyOf(peer)))
    throw new Error('a message has a wrong signature');
}

async function connect(port: number): Promise<void> {
  for (;;) {
    try {
      await stack.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}`));
      return;
    } catch {
      // It has not started yet.
      await pause(REDIAL_MS);
    }
  }
}

function answer(request: IncomingMessage, response: ServerResponse): void {
  const key = (request.url ?? '').slice(1);
  if (request.method === 'PUT') {
    let body = '';
    request.setEncoding('utf8');
    request.on('data', (text: string) => {
      body += text;
    });
    request.on('end', () => {
      writes.push({ record: state.add(`${key} ${body}`), response });
      if (isCommitting) return;
      isCommitting = true;
      setImmediate(() => void commit());
    });
    return;
  }
  if (key === '') {
    const isReady = gossip.getSubscribers(TOPIC).length === p2p.length - 1;
    response.end(JSON.stringify({ isReady, root: state.trie.root() }));
    return;
  }
  response.statusCode = state.lines.has(key) ? 200 : 404;
  response.end(state.lines.get(key) ?? '');
}

const stack = await assembleStack(
  {
    identity,
    clock: systemClock,
    gater: {},
    arrivals: new Arrivals({
      clock: systemClock,
      atOnce: () => p2p.length,
      turnMs: () => 500,
      silentMax: 256,
    }),
    onRefusedMessage: () => undefined,
  },
  {
    ...P2P_DEFAULTS,
    listen: [`/ip4/127.0.0.1/tcp/${p2p[number]}`],
    topic: TOPIC,
    clusterKey: Buffer.alloc(32, 1),
    bootstrap: [],
  },
);
const { gossip } = stack.services;
// No message is reported as valid, so none is forwarded.
gossip.addEventListener('gossipsub:message', ({ detail }) =>
  receive(detail.propagationSource.toString(), detail.msg.data),
);
await startStack(stack);
gossip.subscribe(TOPIC);
// The load generator keeps its connections while it measures others.
createServer({ keepAliveTimeout: 0 }, answer).listen(http, '127.0.0.1');
await Promise.all(p2p.slice(0, number).map(connect));
