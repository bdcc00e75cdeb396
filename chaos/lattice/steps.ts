/**
 * Steps of every run. Each waits for one condition with a hard limit. Limits are generous, so that a timeout means a
 * broken node and not a slow machine; budgets judge how fast it was.
 */
import type { EntriesResponse } from '../../node/http/schemas.ts';
import type { NodeClient } from '../backends/client.ts';
import { isLinkedWithAll } from '../backends/linked.ts';
import { poll } from '../kernel/poll.ts';
import type { LineOf } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import type { Message, Localized } from '../kernel/messages/message.ts';
import type { Fact, UniqueFacts } from './workloads/unique-facts.ts';
import type { Member } from './workloads/member.ts';
import { LimitExceededError } from '../nemesis/stage.ts';
import type { Stage } from './stage.ts';

const STEADY_LIMIT_MS = 60_000;
const CARRY_LIMIT_MS = 30_000;
const EQUAL_LIMIT_MS = 30_000;
/** Tombstones are purged 10 to 20 s after all members have them. */
const PURGE_LIMIT_MS = 60_000;
/** for writes that are still under way when a scenario ends early */
const SETTLE_LIMIT_MS = 15_000;
/** acknowledged writes per node that show that clients write steadily */
const RHYTHM_WRITES = 4;
const LOOK_EVERY_MS = 5;

/** A stage with the unique facts, which every run writes: they show when the cluster has recovered. */
export interface Play extends Stage {
  readonly facts: UniqueFacts;
}

/**
 * After a timeout, every node is read all the same: with all faults lifted, a write that is missing now is lost. Nodes
 * that do not answer are skipped.
 */
export async function readLast(play: Play): Promise<void> {
  const { facts, members, time, signal } = play;
  play.progress('last reads');
  await facts.pause();
  await poll(async () => (areRootsEqual(play) ? true : null), {
    everyMs: LOOK_EVERY_MS,
    budgetMs: SETTLE_LIMIT_MS,
    signal,
    time,
  });
  for (const member of members) await readAll(play, member).catch(() => undefined);
}

function areRootsEqual({ members, observer }: Play): boolean {
  const roots = members.map(({ node }) => observer.latest(node.name)?.status.merkle_root);
  return new Set(roots).size === 1 && roots[0] !== undefined;
}

/** Waits until `claim` holds for the observer's latest data. @returns when, on the history's clock */
export async function until(
  stage: Stage,
  what: Localized,
  limitMs: number,
  claim: () => boolean,
): Promise<number> {
  const held = await poll(async () => (claim() ? true : null), {
    everyMs: LOOK_EVERY_MS,
    budgetMs: limitMs,
    signal: stage.signal,
    time: stage.time,
  });
  if (held === null) throw new LimitExceededError(what, limitMs, seen(stage));
  return stage.history.now();
}

/** Waits until all nodes report P2P, have P2P links to all others, and have equal roots. */
export async function reachSteadyState(stage: Stage): Promise<void> {
  const { members, observer } = stage;
  stage.progress('steady state');
  await until(stage, say('wait.p2p-between-all'), STEADY_LIMIT_MS, () => {
    const latest = members.map(({ node }) => observer.latest(node.name));
    const roots = new Set(latest.map((observation) => observation?.status.merkle_root));
    return (
      roots.size === 1 &&
      latest.every((seen) => seen?.status.sync_mode === 'P2P' && isLinkedWithAll(seen.status, members.length))
    );
  });
}

/** Waits until each of these nodes has acknowledged a few more writes and every running node shows them. */
export async function keepWriting(stage: Play, writers: readonly Member[]): Promise<void> {
  const { facts } = stage;
  const goals = writers.map(({ node }) => ({ name: node.name, from: facts.factsOf(node.name).length }));
  await until(stage, say('wait.writes'), CARRY_LIMIT_MS, () =>
    goals.every(({ name, from }) => facts.factsOf(name).length >= from + RHYTHM_WRITES),
  );
  const written = goals.flatMap(({ name, from }) => facts.factsOf(name).slice(from, from + RHYTHM_WRITES));
  if (!(await facts.allSeen(written, CARRY_LIMIT_MS, stage.signal))) {
    throw new LimitExceededError(say('wait.writes-everywhere'), CARRY_LIMIT_MS, seen(stage));
  }
}

/** Writes once to each of these nodes, all at the same time. The final state must contain these writes. */
export async function writeFresh(stage: Play, writers: readonly Member[]): Promise<readonly Fact[]> {
  const options = { everyMs: 50, budgetMs: CARRY_LIMIT_MS, signal: stage.signal, time: stage.time };
  const facts = await Promise.all(writers.map((writer) => poll(() => stage.facts.writeOne(writer), options)));
  return writers.map(({ node: { name: node } }, i) => {
    const fact = facts[i] ?? null;
    if (fact === null) throw new LimitExceededError(say('wait.write', { node }), CARRY_LIMIT_MS, seen(stage));
    stage.history.add({ type: 'mark', mark: 'fresh', node, key: fact.key });
    return fact;
  });
}

/** Waits until all roots are equal and every node has these writes, while nobody else writes. @returns when */
export async function untilEqual(stage: Play, fresh: readonly Fact[]): Promise<number> {
  if (!(await stage.facts.allSeen(fresh, EQUAL_LIMIT_MS, stage.signal))) {
    throw new LimitExceededError(say('wait.fresh'), EQUAL_LIMIT_MS, seen(stage));
  }
  // Accept only statuses read after the fresh writes were seen everywhere, so that equal roots contain them.
  const seenAt = stage.history.now();
  return until(stage, say('wait.equal-roots'), EQUAL_LIMIT_MS, () => {
    const latest = stage.members.map(({ node }) => stage.observer.latest(node.name));
    const roots = new Set(latest.map((observation) => observation?.status.merkle_root));
    return (
      roots.size === 1 && latest.every((observation) => observation !== null && observation.at >= seenAt)
    );
  });
}

/** Waits until all writes have arrived everywhere, and reads all entries of every node. */
export async function readFinals(stage: Play): Promise<void> {
  const { facts, members } = stage;
  stage.progress('final reads');
  await untilPurged(stage);
  await untilEqual(stage, facts.facts);
  await facts.stop();
  for (const member of members) await readAll(stage, member);
}

/** A restarted node deletes its notice of the stop. Until the tombstone is purged, no listing matches the root. */
async function untilPurged(stage: Play): Promise<void> {
  const arePurged = async (): Promise<true | null> => {
    const have = await Promise.all(
      stage.members.map(({ client }) => client.hasTombstones().catch(() => true)),
    );
    return have.includes(true) ? null : true;
  };
  if ((await poll(arePurged, { everyMs: 500, budgetMs: PURGE_LIMIT_MS, signal: stage.signal })) === null)
    throw new LimitExceededError(say('wait.purged'), PURGE_LIMIT_MS, seen(stage));
}

async function readAll({ history }: Stage, { node, client }: Member): Promise<void> {
  for await (const { entries } of client.reservedPages()) {
    const ids = entries.map(({ key, version }) => ({ key, id: version }));
    history.add({ type: 'reserved', node: node.name, entries: ids });
  }
  let last = { root: '', size: 0 };
  for await (const { entries, merkle_root, state_size } of client.pages(null)) {
    last = { root: merkle_root, size: state_size };
    const shown: Shown[] = [];
    for (const entry of entries) shown.push(await shownOf(client, entry));
    history.add({ type: 'entries', node: node.name, entries: shown });
  }
  history.add({ type: 'final', node: node.name, ...last });
}

type Shown = LineOf<'entries'>['entries'][number];

async function shownOf(client: NodeClient, entry: EntriesResponse['entries'][number]): Promise<Shown> {
  const { key, value, version, conflict } = entry;
  const siblings = entry.siblings.map((sibling) => ({ version: sibling.version, value: sibling.value }));
  // The version of a conflict stands for all its records; only a proof tells which one is shown.
  const id = siblings.length === 0 ? version : await client.winnerOf(key);
  return { key, value, version, id, conflict, siblings };
}

function seen({ members, observer }: Stage): Message {
  const nodes = members.map(({ node: { name: node } }) => {
    const latest = observer.latest(node);
    if (latest === null) return say('seen.silent', { node });
    const { sync_mode: mode, merkle_root: root } = latest.status;
    return say('seen.status', { node, mode, peers: latest.p2pAlive, root: root.slice(0, 8) });
  });
  return say('seen.last', { nodes });
}
