/**
 * What strangers can do to a node by holding its sockets: 1,000 idle ones, 1,000 half-open ones on the P2P port, 800
 * listings of 1 MiB that nobody reads and 200 event streams, all from one address. Probes, members and a newcomer come
 * from another one. The strangers have a process of their own (flooder.ts).
 */
import { fork, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { quantile } from '../chaos/checkers/quantile.ts';
import { LatticeClient } from '../chaos/backends/client.ts';
import { bundleNode, endNodes, findPlaces, startBundledNode, untilUnited } from './bundled-nodes.ts';
import { cpuMsOf, residentBytesOf, socketBytes, starvedMsOf } from './proc.ts';
import type { Row, RunOptions, Suite } from './suite.ts';

const MEMBERS = 3;
const START_MS = 60_000;
/** Entries of 60 KB: a listing of some 5 MB, in pages of 1 MiB. */
const ENTRIES = 80;
const VALUE = 'v'.repeat(60_000);
const PROBE_EVERY_MS = 50;
const PROBE_MAX_MS = 10_000;
const MIB = 1_048_576;
/** Without a token, a node would treat strangers on loopback as operators. */
const TOKEN = randomBytes(32).toString('hex');

export const strangers: Suite = {
  name: 'strangers',
  describe: 'a node flooded with sockets from one address: readiness, memory, members',
  packages: [],
  size: { what: 'seconds of the flood', usual: 20 },
  bars: [
    { what: 'ready, p99', against: null, limit: { atMost: 100 } },
    { what: 'memory, more than before', against: null, limit: { atMost: 64 } },
    { what: 'members that lost P2P', against: null, limit: { atMost: 0 } },
    { what: 'a newcomer joins', against: null, limit: { atMost: 5_000 } },
  ],
  run,
};

async function run({ n, say, note }: RunOptions): Promise<readonly Row[]> {
  bundleNode();
  const directory = mkdtempSync(join(tmpdir(), 'aethel-strangers-'));
  const nodes: ChildProcess[] = [];
  const flooder = fork(new URL('flooder.ts', import.meta.url));
  try {
    await once(flooder, 'message');
    const places = await findPlaces(MEMBERS + 1);
    const members = places.slice(0, MEMBERS);
    const [victim = { http: 0, p2p: 0 }] = places;
    const start = (at: number, others = members.filter((_, i) => i !== at)): ChildProcess =>
      startBundledNode(places[at] ?? victim, others, join(directory, String(at)), {
        AETHEL_API_TOKEN: TOKEN,
      });
    for (const at of members.keys()) nodes.push(start(at));
    if (!(await untilUnited(members, START_MS))) throw new Error('the nodes did not find each other');
    await fill(victim.http);
    say('calm');
    const pid = nodes[0]?.pid;
    const calm = await probe(victim.http, 3_000);
    const before = { cpu: cpuMsOf(pid), starved: starvedMsOf(pid), at: performance.now() };
    const memory = residentBytesOf(pid);
    const socketMemory = socketBytes();
    say('flood');
    flooder.send(victim);
    let peak = 0;
    let socketPeak = 0;
    const watch = setInterval(() => {
      peak = Math.max(peak, residentBytesOf(pid));
      socketPeak = Math.max(socketPeak, socketBytes());
    }, 200).unref();
    const [flooded, lost] = await Promise.all([
      probe(victim.http, n * 1_000),
      watchMembers(
        members.map((place) => place.http),
        n * 1_000,
      ),
    ]);
    const used = (100 * (cpuMsOf(pid) - before.cpu)) / (performance.now() - before.at);
    const starved = (100 * (starvedMsOf(pid) - before.starved)) / (performance.now() - before.at);
    say('newcomer');
    const joinedMs = await joining(() => nodes.push(start(MEMBERS, [victim])), places[MEMBERS]?.http ?? 0);
    clearInterval(watch);
    flooder.send('size');
    const [held] = (await once(flooder, 'message')) as [number];
    note(`ready, p99 before the flood: ${quantile(calm, 0.99).toFixed(1)} ms; ${held} sockets were held`);
    note(
      `the node used ${used.toFixed(0)} % of a core, and waited for one ${starved.toFixed(0)} % of the time`,
    );
    note(
      `the buffers of all sockets of this machine grew by ${((socketPeak - socketMemory) / MIB).toFixed(0)} MiB`,
    );
    const row = (what: string, unit: string, ours: number): Row => ({
      what,
      unit,
      better: 'lower',
      ours,
      peers: {},
    });
    return [
      row('ready, p99', 'ms', quantile(flooded, 0.99)),
      row('memory, more than before', 'MiB', (peak - memory) / MIB),
      row('members that lost P2P', '', lost),
      row('a newcomer joins', 'ms', joinedMs),
    ];
  } finally {
    await endNodes([flooder, ...nodes]);
    rmSync(directory, { recursive: true, force: true });
  }
}

async function fill(port: number): Promise<void> {
  const client = clientOf(port);
  for (let from = 0; from < ENTRIES; from += 10) {
    await client
      .store()
      .batch(Array.from({ length: 10 }, (_, i) => ({ key: `large ${from + i}`, value: VALUE })));
  }
  client.close();
}

/** @returns ms that each probe of readiness took, on a connection of its own */
async function probe(port: number, forMs: number): Promise<readonly number[]> {
  const took: Promise<number>[] = [];
  for (const end = performance.now() + forMs; performance.now() < end; await pause(PROBE_EVERY_MS))
    took.push(
      new Promise((resolve) => {
        const startedAt = performance.now();
        const done = (isReady: boolean): void =>
          resolve(isReady ? performance.now() - startedAt : PROBE_MAX_MS);
        const options = { port, host: '127.0.0.1', path: '/ready', agent: false, timeout: PROBE_MAX_MS };
        const asked = http.get(options, (response) => {
          response.resume();
          response.on('end', () => done(response.statusCode === 200));
        });
        asked.on('timeout', () => asked.destroy());
        asked.on('error', () => done(false));
      }),
    );
  return Promise.all(took);
}

/** @returns how many members said anything but P2P, or nothing, at least once */
async function watchMembers(ports: readonly number[], forMs: number): Promise<number> {
  const lost = new Set<number>();
  const clients = ports.map((port) => ({ port, client: clientOf(port) }));
  for (const end = performance.now() + forMs; performance.now() < end; await pause(500))
    for (const { port, client } of clients) {
      const status = await client.status().catch(() => null);
      const links = status?.peers.filter(({ p2p }) => p2p.state === 'alive').length;
      if (status?.sync_mode !== 'P2P' || links !== ports.length - 1) lost.add(port);
    }
  for (const { client } of clients) client.close();
  return lost.size;
}

/** @returns ms from its start until it says P2P; Infinity: not in time */
async function joining(start: () => void, port: number): Promise<number> {
  const client = clientOf(port);
  const startedAt = performance.now();
  start();
  try {
    while (performance.now() - startedAt < START_MS) {
      const status = await client.status().catch(() => null);
      if (status?.sync_mode === 'P2P') return performance.now() - startedAt;
      await pause(20);
    }
    return Infinity;
  } finally {
    client.close();
  }
}

function clientOf(port: number): LatticeClient {
  return new LatticeClient(() => `http://127.0.0.1:${port}`, TOKEN, { timeoutMs: PROBE_MAX_MS });
}
