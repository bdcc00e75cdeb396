/**
 * What tokens and TLS cost: the same writes to open nodes, and to nodes with a file of tokens and a certificate. Those
 * get the writes with a token, in plain HTTP and in TLS. The loads are those of the suites `write` (one node alone) and
 * `cluster` (five nodes, clients spread over them).
 *
 * A bar of 3 % needs many short turns, in changing order. Connections last through all turns, so handshakes do not
 * count.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listenForInterrupts } from '../chaos/demo/interrupt.ts';
import { initTls } from '../node/certificates.ts';
import { runToken } from '../node/token-command.ts';
import { UsageError } from '../sim/usage-error.ts';
import { startNodes } from './cluster/aethel.ts';
import { SERVERS, type Contender } from './cluster/contender.ts';
import { Ground } from './cluster/ground.ts';
import { drive, type Driven } from './cluster/load.ts';
import { InterruptedError, type Row, type RunOptions, type Suite } from './suite.ts';

/** Nodes, by the names that `--only` takes. */
const PARTS = { write: 1, cluster: SERVERS } as const;
const ALL = 'all';
const OPEN = 'open';
/** The share of the open nodes' rate that must be left. */
const BARS = { tokens: 0.97, TLS: 0.85 } as const;
const CLIENTS = 64;
const TURN_MS = 500;
/** V8 compiles the code of our nodes while it runs; until then, a write costs them several times as much. */
const WARM_MS = 8_000;

export const doors: Suite = {
  name: 'doors',
  describe: 'what tokens and TLS cost a write, on one node and on five',
  packages: [],
  size: { what: 'rounds', usual: 30 },
  options: { only: { value: ALL, describe: 'one part of it: write or cluster' } },
  bars: Object.keys(PARTS).flatMap((part) =>
    Object.entries(BARS).map(([door, atLeast]) => ({
      what: `${part}, ${door}`,
      against: OPEN,
      limit: { atLeast },
    })),
  ),
  leavesOut: (what, { only }) => only !== ALL && !what.startsWith(`${only},`),
  run,
};

async function run(options: RunOptions): Promise<readonly Row[]> {
  const only = options.options['only'];
  const parts = Object.entries(PARTS).filter(([part]) => only === ALL || only === part);
  if (parts.length === 0) throw new UsageError(`--only is write or cluster, not ${JSON.stringify(only)}`);
  const { signal, exitCode } = listenForInterrupts();
  const rows: Row[] = [];
  for (const [part, count] of parts) {
    const ground = new Ground(signal);
    try {
      options.say(`${part}: starting`);
      rows.push(...(await compare(part, await startContenders(ground, count), options)));
    } catch (error) {
      throw signal.aborted ? new InterruptedError(exitCode()) : error;
    } finally {
      await ground.close();
    }
  }
  return rows;
}

/** @returns the open nodes first */
async function startContenders(ground: Ground, count: number): Promise<readonly Contender[]> {
  const at = (name: string): string => join(ground.directory, name);
  const token = runToken(['add', 'bench', 'read', 'write:bench-'], at('tokens'));
  await initTls(at('authority'), at('tls'), []);
  const ca = readFileSync(at('tls/ca.pem'), 'utf8');
  const open = await startNodes(ground, count, {});
  const guarded = await startNodes(ground, count, {
    AETHEL_API_TOKENS_FILE: at('tokens'),
    AETHEL_API_READS: 'open',
    AETHEL_TLS_CERT_FILE: at('tls/node.pem'),
    AETHEL_TLS_KEY_FILE: at('tls/node.pem'),
  });
  return [
    open({ name: OPEN, about: 'no token' }),
    guarded({ name: 'tokens', about: 'a token of a file', token }),
    guarded({ name: 'TLS', about: 'the same token in TLS 1.3', token, ca }),
  ];
}

async function compare(
  part: string,
  contenders: readonly Contender[],
  { n, say, note }: RunOptions,
): Promise<readonly Row[]> {
  const turn = (contender: Contender, ms: number): Promise<Driven> =>
    drive(
      contender,
      Array.from({ length: CLIENTS }, (_, i) => i % contender.servers.length),
      ms,
    );
  const all = contenders.map((contender) => ({ contender, turns: [] as Driven[] }));
  try {
    // Two contenders share their nodes. All nodes get the same time.
    for (const contender of contenders)
      await turn(contender, contender.name === OPEN ? WARM_MS : WARM_MS / 2);
    say(`${part}: ${n} rounds`);
    for (let round = 0; round < n; round += 1) {
      const first = round % all.length;
      for (const { contender, turns } of [...all.slice(first), ...all.slice(0, first)])
        turns.push(await turn(contender, TURN_MS));
    }
  } finally {
    for (const contender of contenders) contender.close();
  }
  const open = all[0]?.turns ?? [];
  return all.slice(1).flatMap(({ contender: { name }, turns }): Row[] => {
    const what = `${part}, ${name}`;
    const percent = (100 * rateOf(turns)) / rateOf(open);
    note(`${what}: ${percent.toFixed(1)} ± ${(100 * errorOf(turns, open)).toFixed(1)} % of the open rate`);
    return [
      { what, unit: '1/s', better: 'higher', ours: rateOf(turns), peers: { [OPEN]: rateOf(open) } },
      {
        what: `… processor, ${what}`,
        unit: 'µs',
        better: 'lower',
        ours: cpuUsOf(turns),
        peers: { [OPEN]: cpuUsOf(open) },
      },
    ];
  });
}

function rateOf(turns: readonly Driven[]): number {
  return sum(turns.map(({ writes }) => writes)) / sum(turns.map(({ seconds }) => seconds));
}

/** Of all nodes, for one write. */
function cpuUsOf(turns: readonly Driven[]): number {
  return (1_000 * sum(turns.map(({ cpuMs }) => cpuMs))) / sum(turns.map(({ writes }) => writes));
}

/** The standard error of the ratio of two rates, from their ratios in each round. NaN after one round. */
function errorOf(turns: readonly Driven[], others: readonly Driven[]): number {
  const ratios = turns.map((turn, i) => rateOf([turn]) / rateOf(others.slice(i, i + 1)));
  const mean = sum(ratios) / ratios.length;
  return Math.sqrt(sum(ratios.map((ratio) => (ratio - mean) ** 2)) / (ratios.length - 1) / ratios.length);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
