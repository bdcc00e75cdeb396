/**
 * The minimum cost of a replicated write with Node and the libraries that our nodes use. For a group of writes: HTTP,
 * one flush, one signature, one libp2p message to each other node, and there one verification and one flush. It merges
 * nothing, hashes no tree, watches no member, and repairs nothing.
 *
 *   node dist/bare-node.mjs '{"number":0,"http":8000,"p2p":[9000,9001],"directory":"…"}'
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { multiaddr } from '@multiformats/multiaddr';
import { systemClock } from '../../node/compose/machine.ts';
import { Arrivals } from '../../node/lungs/p2p/arrivals.ts';
import { FrameCutter, frameOf } from '../../node/lungs/p2p/framing.ts';
import { P2P_DEFAULTS } from '../../node/lungs/p2p/options.ts';
import { assembleStack, startStack } from '../../node/lungs/p2p/stack.ts';
import type { Stack, Stream } from '../../node/lungs/p2p/types.ts';
import { RecentCount } from '../../node/protocol/gossip/recent-count.ts';
import { isNodeId, publicKeyOf } from '../../node/protocol/ids.ts';
import { identityFromSeed, SIGNATURE_BYTES, verifySignature } from '../../node/protocol/state/signature.ts';
import { Journal } from '../../node/storage/journal.ts';
import { RUMORS_DEFAULTS } from '../../node/protocol/gossip/knobs.ts';

export interface BarePlace {
  readonly number: number;
  readonly http: number;
  /** of all nodes, by number */
  readonly p2p: readonly number[];
  readonly directory: string;
}

const PROTOCOL = '/bench/bare/1.0.0';
const MESSAGE_BYTES_MAX = 1_048_576;
const REDIAL_MS = 100;

const { number, http, p2p, directory } = JSON.parse(process.argv[2] ?? '') as BarePlace;
const identity = identityFromSeed(Buffer.alloc(32, number + 1));
const journal = new Journal(directory);
const values = new Map<string, string>();
const streams: Stream[] = [];

/** A line each: key, space, value. */
interface Write {
  readonly line: string;
  readonly response: ServerResponse;
}

let writes: Write[] = [];
let isCommitting = false;
/** durable here, and not sent yet */
const fresh: string[] = [];
let flushed = Promise.resolve();

function keep(lines: string): Promise<void> {
  const bytes = Buffer.from(lines);
  for (const line of lines.split('\n')) values.set(line.slice(0, line.indexOf(' ')), line);
  flushed = flushed.then(() => {
    if (!journal.hasRoomFor(bytes)) journal.turn();
    return journal.appendAside(bytes);
  });
  return flushed;
}

/** All writes that arrive during one flush share the next flush. */
async function commit(): Promise<void> {
  while (writes.length > 0) {
    const group = writes;
    writes = [];
    const lines = group.map(({ line }) => line).join('\n');
    await keep(lines);
    for (const { response } of group) response.end('{"success":true}');
    fresh.push(lines);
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
  const lines = Buffer.from(fresh.splice(0).join('\n'));
  const frame = frameOf(Buffer.concat([identity.sign(lines), lines]));
  for (const stream of streams) stream.send(frame);
}

function receive(stack: Stack): Promise<void> {
  return stack.handle(PROTOCOL, (stream, { remotePeer }) => {
    const peer = remotePeer.toString();
    if (!isNodeId(peer)) return;
    const key = publicKeyOf(peer);
    const cutter = new FrameCutter(MESSAGE_BYTES_MAX);
    stream.addEventListener('message', ({ data }) => {
      for (const message of cutter.push(data.subarray())) {
        const lines = message.subarray(SIGNATURE_BYTES);
        if (verifySignature(message.subarray(0, SIGNATURE_BYTES), lines, key))
          void keep(Buffer.from(lines).toString());
      }
    });
  });
}

async function connect(stack: Stack, port: number): Promise<void> {
  for (;;) {
    try {
      streams.push(await stack.dialProtocol(multiaddr(`/ip4/127.0.0.1/tcp/${port}`), PROTOCOL));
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
      writes.push({ line: `${key} ${body}`, response });
      if (isCommitting) return;
      isCommitting = true;
      setImmediate(() => void commit());
    });
    return;
  }
  const isReady = streams.length === p2p.length - 1;
  if (key === '') response.end(JSON.stringify({ isReady, size: values.size }));
  else {
    response.statusCode = values.has(key) ? 200 : 404;
    response.end(values.get(key) ?? '');
  }
}

// The load generator keeps its connections while it measures others.
createServer({ keepAliveTimeout: 0 }, answer).listen(http, '127.0.0.1');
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
    topic: 'bare',
    clusterKey: Buffer.alloc(32, 1),
    bootstrap: [],
  },
);
await receive(stack);
await startStack(stack);
await Promise.all(p2p.filter((_port, other) => other !== number).map((port) => connect(stack, port)));
