/**
 * Compares rates of writes that differ by a few percent. That needs many short turns, in changing order. Connections
 * last through all turns, so handshakes do not count.
 */
import { listenForInterrupts } from '../../chaos/kernel/interrupt.ts';
import { InterruptedError, type Row, type RunOptions } from '../suite.ts';
import { memberOf, type Contender } from './contender.ts';
import { Ground } from './ground.ts';
import { drive, type Driven } from './load.ts';

const CLIENTS = 64;
const TURN_MS = 500;
/** V8 compiles the code of our nodes while it runs; until then, a write costs them several times as much. */
const WARM_MS = 8_000;
/** In several passes, because a node closes connections that were idle for a minute. */
const WARM_PASSES = 4;

export interface Player extends Contender {
  /** Starts a background activity for one turn. @returns a function that stops it */
  readonly meanwhile?: () => Promise<() => Promise<void>>;
}

/**
 * @param start creates the contenders; the first is the baseline. Contenders with the same name share turns in rotation
 */
export async function compareInTurns(
  part: string,
  start: (ground: Ground) => Promise<readonly Player[]>,
  options: RunOptions,
): Promise<readonly Row[]> {
  const { signal, exitCode } = listenForInterrupts();
  const ground = new Ground(signal);
  try {
    options.say(`${part}: starting`);
    return await compare(part, await start(ground), options);
  } catch (error) {
    throw signal.aborted ? new InterruptedError(exitCode()) : error;
  } finally {
    await ground.close();
  }
}

async function compare(
  part: string,
  contenders: readonly Player[],
  { n, say, note }: RunOptions,
): Promise<readonly Row[]> {
  const all = [...Map.groupBy(contenders, ({ name }) => name)].map(([name, copies]) => ({
    name,
    copies,
    turns: [] as Driven[],
  }));
  try {
    // Contenders may share their nodes. All nodes get the same time.
    for (let pass = 0; pass < WARM_PASSES; pass += 1) {
      for (const contender of contenders) {
        const sharing = contenders.filter(({ servers }) => servers === contender.servers);
        await writeTo(contender, WARM_MS / WARM_PASSES / sharing.length);
      }
    }
    say(`${part}: ${n} rounds`);
    for (let round = 0; round < n; round += 1) {
      const first = round % all.length;
      for (const { copies, turns } of [...all.slice(first), ...all.slice(0, first)])
        turns.push(await turnOf(memberOf(copies, round % copies.length)));
    }
  } finally {
    for (const contender of contenders) contender.close();
  }
  const [usual = [], against = ''] = [all[0]?.turns, all[0]?.name];
  return all.slice(1).flatMap(({ name, turns }): Row[] => {
    const what = `${part}, ${name}`;
    const percent = (100 * rateOf(turns)) / rateOf(usual);
    note(`${what}: ${percent.toFixed(1)} ± ${(100 * errorOf(turns, usual)).toFixed(1)} % of "${against}"`);
    return [
      { what, unit: '1/s', better: 'higher', ours: rateOf(turns), peers: { [against]: rateOf(usual) } },
      {
        what: `… processor, ${what}`,
        unit: 'µs',
        better: 'lower',
        ours: cpuUsOf(turns),
        peers: { [against]: cpuUsOf(usual) },
      },
    ];
  });
}

async function turnOf(contender: Player): Promise<Driven> {
  const stop = await contender.meanwhile?.();
  const driven = await writeTo(contender, TURN_MS);
  await stop?.();
  return driven;
}

function writeTo(contender: Contender, ms: number): Promise<Driven> {
  const servers = Array.from({ length: CLIENTS }, (_, i) => i % contender.servers.length);
  return drive(contender, servers, ms);
}

function rateOf(turns: readonly Driven[]): number {
  return sum(turns.map(({ writes }) => writes)) / sum(turns.map(({ seconds }) => seconds));
}

/** Processor time per write, summed over all nodes. */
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
