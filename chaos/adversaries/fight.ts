/** Lets one adversary attack a new cluster. */
import { fileURLToPath } from 'node:url';
import { NodeStartError, type Backend } from '../core/cluster.ts';
import { openSite } from '../backends/open.ts';
import type { Adversary } from './adversary.ts';
import { Arena, Harm, HONEST, Unproven } from './arena.ts';
import { Operator } from './operator.ts';
import { WEAKNESS_VARIABLE } from './table.ts';

export interface FightOptions {
  readonly backend: Backend;
  readonly runId: string;
  /** the honest nodes lack their defence against this adversary; processes only */
  readonly isWeakened: boolean;
  readonly signal: AbortSignal;
  /** the program that honest nodes run, processes only; default: the real one */
  readonly main?: string;
  readonly progress?: (line: string) => void;
}

export interface Fight {
  /** `unproven`: the attack did not take place */
  readonly end: 'withstood' | 'harmed' | 'unproven';
  /** empty if it was withstood */
  readonly reason: string;
  /** by node; empty if the attack was withstood */
  readonly logs: Readonly<Record<string, string>>;
}

const WEAKENED = fileURLToPath(new URL('weakened.ts', import.meta.url));

/** @throws what `openSite` throws, if a guest does not start, and if something is left behind */
export async function fight(adversary: Adversary, options: FightOptions): Promise<Fight> {
  const operator = adversary.hasOperator === true ? new Operator() : null;
  try {
    const env = (await operator?.init()) ?? {};
    const weakened = options.isWeakened && {
      main: WEAKENED,
      mainEnv: { [WEAKNESS_VARIABLE]: adversary.name },
    };
    const prepare = { clocks: false, guests: true };
    const site = await openSite(options.backend, { ...options, nodes: HONEST, env, prepare, ...weakened });
    let found: Fight;
    let leftovers: readonly string[];
    try {
      const end = await endOf(adversary, new Arena(site, operator, options.signal));
      const told = end.end === 'withstood' ? [] : site.nodes;
      const logs = await Promise.all(told.map(async (node) => [node.name, await node.logs()] as const));
      found = { ...end, logs: Object.fromEntries(logs) };
    } finally {
      ({ leftovers } = await site.close());
    }
    if (leftovers.length > 0) throw new Error(`left behind: ${leftovers.join(', ')}`);
    return found;
  } finally {
    operator?.close();
  }
}

async function endOf(adversary: Adversary, arena: Arena): Promise<Omit<Fight, 'logs'>> {
  try {
    await arena.fill();
    await adversary.attack(arena);
    await arena.demandUnharmed();
    return { end: 'withstood', reason: '' };
  } catch (error) {
    if (
      error instanceof Harm ||
      (error instanceof NodeStartError && arena.honest.some(({ name }) => name === error.node))
    )
      return { end: 'harmed', reason: error.message };
    if (error instanceof Unproven) return { end: 'unproven', reason: error.message };
    throw error;
  }
}
