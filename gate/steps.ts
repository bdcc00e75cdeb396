/**
 * Steps of every run. Each waits for one condition with a hard limit on the unstarved clock. Limits are generous, so
 * that a timeout means a broken node; budgets judge how fast it was.
 */
import { LAB_EVENTS, LimitExceededError, NotSteadyError } from 'aethel-chaos/plugin';
import { isLinkedWithAll } from './cluster/linked.ts';
import { poll } from './util/poll.ts';
import { TOO_STARVED } from './unstarved-clock.ts';
import { readFinal, untilExpired } from './store/final-reads.ts';
import type { Fact } from './store/unique-facts.ts';
import { OBSERVED } from './observations.ts';
import type { Member } from './member.ts';
import type { Context } from './context.ts';

const STEADY_LIMIT_MS = 60_000;
const CARRY_LIMIT_MS = 30_000;
const EQUAL_LIMIT_MS = 30_000;
/** for writes that are still under way when a scenario ends early */
const SETTLE_LIMIT_MS = 15_000;
/** acknowledged writes per node that show that clients write steadily */
const RHYTHM_WRITES = 2;
const LOOK_EVERY_MS = 5;

/**
 * After a timeout, every node is read all the same: with all faults lifted, a write that is missing now is lost. Nodes
 * that do not answer are skipped.
 */
export async function readLast(context: Context): Promise<void> {
  context.progress('last reads');
  await untilConverged(context, SETTLE_LIMIT_MS).catch((error: unknown) => {
    if (!(error instanceof LimitExceededError || error instanceof NotSteadyError)) throw error;
  });
  for (const member of context.members) if (member.node.state === 'running') await readFinal(context, member);
}

/** Waits until `claim` holds for the observer's latest data. @returns when, on the history's clock */
export async function until(
  context: Context,
  what: string,
  limitMs: number,
  claim: () => boolean,
): Promise<number> {
  await awaited(context, what, { everyMs: LOOK_EVERY_MS, budgetMs: limitMs }, async () => claim() || null);
  return context.history.now();
}

/** As `poll`. @throws LimitExceededError, or NotSteadyError if the machine is to blame */
async function awaited<T>(
  context: Context,
  what: string,
  patience: { readonly everyMs: number; readonly budgetMs: number },
  ask: () => Promise<T | null>,
): Promise<T> {
  const { clock, history, signal } = context;
  const from = history.now();
  const answer = await poll(ask, { ...patience, signal, time: clock.stopwatch(context) });
  if (answer !== null) return answer;
  if (clock.isTooStarved(from, history.now()))
    throw new NotSteadyError(`${TOO_STARVED}: the lab gave up waiting for ${what}`);
  throw new LimitExceededError(what, patience.budgetMs, seen(context));
}

/** Waits until all nodes report P2P, have P2P links to all others, and have equal roots. */
export async function reachSteadyState(context: Context): Promise<void> {
  const { members, observer } = context;
  context.progress('steady state');
  await until(context, 'P2P between all nodes', STEADY_LIMIT_MS, () => {
    const latest = members.map(({ node }) => observer.latest(node.name));
    const roots = new Set(latest.map((observation) => observation?.status.merkle_root));
    return (
      roots.size === 1 &&
      latest.every((seen) => seen?.status.sync_mode === 'P2P' && isLinkedWithAll(seen.status, members.length))
    );
  });
}

/** Waits until each of these nodes has acknowledged a few more writes and every running node shows them. */
export async function keepWriting(context: Context, writers: readonly Member[]): Promise<void> {
  const { facts } = context;
  const goals = writers.map(({ node }) => ({ name: node.name, from: facts.factsOf(node.name).length }));
  await until(context, 'new acknowledged writes', CARRY_LIMIT_MS, () =>
    goals.every(({ name, from }) => facts.factsOf(name).length >= from + RHYTHM_WRITES),
  );
  const written = goals.flatMap(({ name, from }) => facts.factsOf(name).slice(from, from + RHYTHM_WRITES));
  await until(context, 'every write on every node', CARRY_LIMIT_MS, () => facts.areSeen(written));
}

/** Writes once to each of these nodes, all at the same time. */
export function writeFresh(context: Context, writers: readonly Member[]): Promise<readonly Fact[]> {
  const patience = { everyMs: 50, budgetMs: CARRY_LIMIT_MS };
  return Promise.all(
    writers.map((writer) =>
      awaited(context, `an acknowledged write on ${writer.node.name}`, patience, () =>
        context.facts.writeOne(writer),
      ),
    ),
  );
}

/** Waits until every running node shows these writes, and so all earlier facts of their nodes. @returns when */
export function untilSeen(context: Context, fresh: readonly Fact[]): Promise<number> {
  return until(context, 'the new writes on every node', EQUAL_LIMIT_MS, () => context.facts.areSeen(fresh));
}

/** Under steady writes the roots are never equal for long, so the clients wait meanwhile. */
export async function compareRoots(context: Context): Promise<void> {
  const root = await context.recorder.pausedFor(untilEqual(context));
  context.history.add(OBSERVED.rootsMet.op(root));
}

/** After the clients have stopped: waits until all writes have arrived everywhere, and reads every node. */
export async function readFinals(context: Context): Promise<void> {
  const { facts, members } = context;
  context.progress('final reads');
  await untilSeen(
    context,
    members.flatMap(({ node }) => facts.factsOf(node.name).slice(-1)),
  );
  await untilEqual(context);
  await untilExpired(context);
  await untilConverged(context, EQUAL_LIMIT_MS);
  const patience = { everyMs: 250, budgetMs: EQUAL_LIMIT_MS };
  for (const member of members) {
    const what = `a backup and a listing of ${member.node.name}`;
    await awaited(context, what, patience, async () => (await readFinal(context, member)) || null);
  }
}

async function untilConverged(context: Context, limitMs: number): Promise<void> {
  await untilEqual(context, limitMs);
  context.history.add(LAB_EVENTS.mark.op('converged'));
}

/** Only statuses read from now on count, so that equal roots contain the last writes. @returns the root */
export async function untilEqual(context: Context, limitMs = EQUAL_LIMIT_MS): Promise<string> {
  const from = context.history.now();
  await until(context, 'equal roots', limitMs, () => {
    const latest = context.members.map(({ node }) => context.observer.latest(node.name));
    const roots = new Set(latest.map((observation) => observation?.status.merkle_root));
    return roots.size === 1 && latest.every((observation) => observation !== null && observation.at >= from);
  });
  return context.observer.latest(context.members[0]?.node.name ?? '')?.status.merkle_root ?? '';
}

function seen({ members, observer }: Context): string {
  const nodes = members.map(({ node: { name: node } }) => {
    const latest = observer.latest(node);
    if (latest === null) return `${node} does not answer`;
    const { sync_mode: mode, merkle_root: root } = latest.status;
    return `${node} ${mode}, ${latest.p2pAlive} P2P peers, root ${root.slice(0, 8)}`;
  });
  return `last seen: ${nodes.join('; ')}`;
}
