/**
 * A newcomer takes over a whole state: two nodes as they are shipped, one with all the records, one with none, joined
 * over one lung only.
 *
 * Time counts from the newcomer's `divergence` event until it has all keys, or the other node's root. The upper bound
 * for comparison is the rate at which our store commits the same records in batches, without and with signature checks.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../chaos/backends/processes/free-ports.ts';
import type { DatedEvent } from '../node/protocol/events.ts';
import { keptForm } from '../node/protocol/state/kept-record.ts';
import { signedOf, verifySigned, type SignedRecord } from '../node/protocol/state/record.ts';
import { identityFromSeed, SEED_BYTES } from '../node/protocol/state/signature.ts';
import { GenuineCommits } from '../node/signing/signatures.ts';
import { LmdbStorage } from '../node/storage/lmdb-storage.ts';
import { CLUSTER_KEY } from '../test/support/cluster-keys.ts';
import { AS_IN_THE_IMAGE, bundleNode, PROGRAM } from './bundled-nodes.ts';
import { fillStore, recordsOf } from './full-store.ts';
import { median } from './measure.ts';
import { cpuMsOf } from './proc.ts';
import type { Row } from './suite.ts';

const named = (lung: string) => ({
  rate: `snapshot over ${lung}`,
  share: `snapshot over ${lung}: of what the store takes`,
  verified: `snapshot over ${lung}: of what is taken verified by one processor`,
  cpu: `snapshot over ${lung}: processor time of both nodes per record`,
});
const LUNGS = { http: named('HTTP'), p2p: named('P2P') } as const;

/** Records in one page of a sync exchange. */
const BATCH = 10_000;
const BUDGET_MS = 120_000;
/** A port on which nothing listens. */
const NOWHERE = 1;
const REDIRECT = new URL('../chaos/backends/processes/redirect.ts', import.meta.url).href;

interface SnapshotOptions {
  readonly rounds: number;
  readonly say: (line: string) => void;
  /** ends the nodes, and so the run, with an error */
  readonly signal?: AbortSignal;
}

/** @param n records that the newcomer lacks */
export async function snapshotRows(
  n: number,
  { rounds, say, signal }: SnapshotOptions,
): Promise<readonly Row[]> {
  bundleNode();
  const author = identityFromSeed(new Uint8Array(SEED_BYTES).fill(7));
  const records = [...recordsOf(author, n, (bytes) => author.sign(bytes))];
  const directory = mkdtempSync(join(tmpdir(), 'aethel-snapshot-'));
  try {
    await fillStore(join(directory, 'full'), n);
    const takeovers = { http: [] as Takeover[], p2p: [] as Takeover[] };
    const loads = { bulk: [] as number[], verified: [] as number[] };
    for (let round = 1; round <= rounds; round++) {
      say(`a newcomer takes ${n} records over either lung, round ${round} of ${rounds}`);
      signal?.throwIfAborted();
      // Measurements must run one at a time.
      // oxlint-disable no-await-in-loop
      loads.bulk.push(await load(directory, records, false));
      takeovers.http.push(await takeOver(directory, 'http', n, signal));
      takeovers.p2p.push(await takeOver(directory, 'p2p', n, signal));
      loads.verified.push(await load(directory, records, true));
      // oxlint-enable no-await-in-loop
    }
    const perSecond = (ms: readonly number[]): number => (n * 1_000) / median(ms);
    const [bulk, verified] = [perSecond(loads.bulk), perSecond(loads.verified)];
    return [
      rowOf('the store takes', '/s', bulk),
      rowOf('the store takes, verified by one processor', '/s', verified),
      ...(['http', 'p2p'] as const).flatMap((lung) => {
        const rate = perSecond(takeovers[lung].map(({ ms }) => ms));
        const cpuUs = (median(takeovers[lung].map(({ cpuMs }) => cpuMs)) * 1_000) / n;
        return [
          rowOf(LUNGS[lung].rate, '/s', rate),
          rowOf(LUNGS[lung].share, '', rate / bulk),
          rowOf(LUNGS[lung].verified, '', rate / verified),
          { ...rowOf(LUNGS[lung].cpu, 'µs', cpuUs), better: 'lower' as const },
        ];
      }),
    ];
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function rowOf(what: string, unit: string, ours: number): Row {
  return { what, unit, better: 'higher', ours, peers: {} };
}

/** @returns ms that a new store takes to commit these records */
async function load(
  directory: string,
  records: readonly SignedRecord[],
  isVerified: boolean,
): Promise<number> {
  const path = mkdtempSync(join(directory, 'store-'));
  const storage = await LmdbStorage.open(path);
  const meta = { sequence: records.length, wallMs: 1, counter: 0, knowledge: null };
  const genuine = new GenuineCommits();
  const startedAt = performance.now();
  for (let from = 0; from < records.length; from += BATCH) {
    const put = records.slice(from, from + BATCH).map((record, i) => {
      if (isVerified) check(record, genuine);
      return { slot: from + i + 1, bytes: keptForm(record) };
    });
    // oxlint-disable-next-line no-await-in-loop -- as a node does
    await storage.commit({ put, remove: [], meta });
  }
  const ms = performance.now() - startedAt;
  await storage.close();
  rmSync(path, { recursive: true, force: true });
  return ms;
}

function check(record: SignedRecord, genuine: GenuineCommits): void {
  const signed = signedOf(record);
  if (genuine.has(signed)) return;
  if (!verifySigned(signed)) throw new Error('one of our own records failed verification');
  genuine.add(signed);
}

interface Takeover {
  readonly ms: number;
  readonly cpuMs: number;
}

/** Starts the newcomer and subscribes to its events first, so that no event is missed. */
async function takeOver(
  directory: string,
  lung: 'http' | 'p2p',
  keys: number,
  signal: AbortSignal | undefined,
): Promise<Takeover> {
  const [httpA = 0, p2pA = 0, httpB = 0, p2pB = 0] = await freePorts(4);
  const empty = mkdtempSync(join(directory, 'empty-'));
  const member: Readonly<Record<string, string>> =
    lung === 'http'
      ? { AETHEL_LATTICE_NODES: `http://127.0.0.1:${httpA}` }
      : { AETHEL_P2P_BOOTSTRAP: `/ip4/127.0.0.1/tcp/${p2pA}` };
  const newcomer = start(empty, lung, { http: httpB, p2p: p2pB, hidden: httpA }, member);
  let full: ChildProcess | null = null;
  const giveUp = (): void => {
    newcomer.kill('SIGTERM');
  };
  signal?.addEventListener('abort', giveUp);
  try {
    await up(httpB, signal);
    const cpuMs = (): number => cpuMsOf(newcomer.pid) + cpuMsOf(full?.pid);
    const taking = watch(httpB, keys, cpuMs);
    full = start(join(directory, 'full'), lung, { http: httpA, p2p: p2pA, hidden: httpB }, {});
    return await taking;
  } finally {
    signal?.removeEventListener('abort', giveUp);
    await Promise.all([full, newcomer].map(end));
    rmSync(empty, { recursive: true, force: true });
  }
}

/** @param ports `hidden`: the other node's HTTP port, which is made unreachable when the lung is P2P */
function start(
  directory: string,
  lung: 'http' | 'p2p',
  ports: { readonly http: number; readonly p2p: number; readonly hidden: number },
  env: Readonly<Record<string, string>>,
): ChildProcess {
  return spawn(process.execPath, [...AS_IN_THE_IMAGE, '--import', REDIRECT, PROGRAM], {
    cwd: directory,
    env: {
      PATH: process.env['PATH'] ?? '',
      AETHEL_CLUSTER_KEY: CLUSTER_KEY,
      AETHEL_HTTP_HOST: '127.0.0.1',
      AETHEL_HTTP_PORT: String(ports.http),
      AETHEL_P2P_ENABLED: String(lung === 'p2p'),
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${ports.p2p}`,
      AETHEL_STATE_DIR: directory,
      AETHEL_LOG_LEVEL: 'error',
      AETHEL_LAB_REDIRECT: JSON.stringify(lung === 'p2p' ? { [ports.hidden]: NOWHERE } : {}),
      ...env,
    },
    stdio: ['ignore', 'inherit', 'inherit'],
  });
}

async function up(port: number, signal: AbortSignal | undefined): Promise<void> {
  for (const until = performance.now() + BUDGET_MS; performance.now() < until;) {
    signal?.throwIfAborted();
    // oxlint-disable-next-line no-await-in-loop -- polls
    const isUp = await new Promise<boolean>((resolve) => {
      get(`http://127.0.0.1:${port}/api/lattice/p2p/status`, { agent: false }, (response) => {
        response.resume();
        resolve(response.statusCode === 200);
      }).on('error', () => resolve(false));
    });
    if (isUp) return;
    // oxlint-disable-next-line no-await-in-loop -- polls
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  throw new Error('the node never served');
}

/**
 * From the first divergence, by the node's own clock, until everything is there. If the full node starts the session,
 * the newcomer reports no divergence, so the time counts from its first contact.
 */
function watch(port: number, keys: number, cpuMs: () => number): Promise<Takeover> {
  return new Promise((resolve, reject) => {
    let last = 'nothing';
    const tooLate = setTimeout(
      () => fail(new Error(`the newcomer never had all records; its last event was ${last}`)),
      BUDGET_MS,
    );
    let met: { readonly at: number; readonly cpuMs: number } | null = null;
    let before: { readonly at: number; readonly cpuMs: number } | null = null;
    const request = get(`http://127.0.0.1:${port}/api/lattice/events`, { agent: false }, (response) => {
      let tail = '';
      response.setEncoding('utf8');
      response.on('error', fail);
      response.on('end', () => fail(new Error('the newcomer ended')));
      response.on('data', (chunk: string) => {
        const lines = `${tail}${chunk}`.split('\n');
        tail = lines.pop() ?? '';
        for (const line of lines) {
          if (line.startsWith('data: ')) take(JSON.parse(line.slice('data: '.length)) as Partial<DatedEvent>);
        }
      });
    });
    const take = ({ at, event }: Partial<DatedEvent>): void => {
      if (at === undefined || event === undefined) return;
      last = JSON.stringify(event);
      if (event.type === 'peer') met ??= { at, cpuMs: cpuMs() };
      if (event.type === 'divergence') before ??= { at, cpuMs: cpuMs() };
      const isEqual =
        (event.type === 'root' && event.size >= keys) ||
        (event.type === 'reconciliation' && event.outcome === 'equal');
      const since = before ?? met;
      if (!isEqual || since === null) return;
      clearTimeout(tooLate);
      resolve({ ms: at - since.at, cpuMs: cpuMs() - since.cpuMs });
      request.destroy();
    };
    const fail = (error: Error): void => {
      clearTimeout(tooLate);
      request.destroy();
      reject(error);
    };
    request.on('error', fail);
  });
}

async function end(child: ChildProcess | null): Promise<void> {
  if (child === null || child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill('SIGTERM');
  await ended;
}
