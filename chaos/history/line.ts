/**
 * The schema of a history: one line for everything that a client, the observer or a fault did or saw. Checkers read
 * these lines and nothing else. Every part of a line is bounded, so that a history from anywhere can be read safely.
 *
 * Times are ms since the run began, on the lab's clock. Lines stand in the order in which they were recorded; a fault
 * that reports its start afterwards is recorded with the earlier time.
 */
import { z } from 'zod';
import { FaultSpec } from '../faults/registry.ts';
import { Localized } from '../kernel/messages/message.ts';
import { Claims, Exceptions } from './properties.ts';

/** Entries of one batch, or of one page of a final read. */
const ENTRIES_MAX = 1_000;
const NODES_MAX = 10_000;
const OPS_MAX = 1_000_000_000;
const MS_MAX = 1_000_000_000;
/** A fault may begin a moment before the run's first line, because it is timed by the wall clock. */
const MS_MIN = -60_000;

const at = z.number().min(MS_MIN).max(MS_MAX);
const op = z.int().min(1).max(OPS_MAX);
const node = z.string().max(100);
const key = z.string().max(512);
const version = z.string().max(200);
const text = z.string().max(20_000);
const value = z.unknown();
const ms = z.number().min(0).max(MS_MAX);
const mode = z.enum(['P2P', 'HTTP', 'NONE']);
const forced = z.enum(['P2P', 'HTTP']).nullable();

/** A value that lost a conflict and is kept beside the winner. */
const Sibling = z.strictObject({ version, value }).readonly();
const siblings = z.array(Sibling).max(1_000).readonly();
const Found = z.strictObject({ value, version, conflict: z.boolean(), siblings }).readonly();

const started = { type: z.literal('invoke'), at, op, node };
const Invoke = z.discriminatedUnion('f', [
  /** `knew`: the versions that the client had read of this key; if present, the write replaces only these */
  z
    .strictObject({
      ...started,
      f: z.literal('write'),
      key,
      value,
      knew: z.array(version).max(1_000).readonly().optional(),
    })
    .readonly(),
  z
    .strictObject({
      ...started,
      f: z.literal('batch'),
      entries: z
        .array(z.tuple([key, value]).readonly())
        .max(ENTRIES_MAX)
        .readonly(),
    })
    .readonly(),
  z.strictObject({ ...started, f: z.literal('read'), key }).readonly(),
  /** all accounts of the bank, from all transfers that the node has */
  z.strictObject({ ...started, f: z.literal('balances') }).readonly(),
]);

const ended = { at, op, node };
const done = { type: z.literal('ok'), ...ended };
const Ok = z.discriminatedUnion('f', [
  z.strictObject({ ...done, f: z.literal('write'), version }).readonly(),
  /** in the order of the batch's entries */
  z
    .strictObject({ ...done, f: z.literal('batch'), versions: z.array(version).max(ENTRIES_MAX).readonly() })
    .readonly(),
  z.strictObject({ ...done, f: z.literal('read'), found: Found.nullable() }).readonly(),
  z
    .strictObject({
      ...done,
      f: z.literal('balances'),
      transfers: z.int().min(0),
      balances: z.record(z.string().max(100), z.number()),
    })
    .readonly(),
]);

/**
 * steady: the cluster is healthy and the workloads run · healed: the last fault is lifted · fresh: a write (key)
 * acknowledged after the heal, which the final state must contain · recovered: all nodes in P2P with equal roots and
 * the fresh writes
 */
const Mark = z.enum(['steady', 'healed', 'fresh', 'recovered']);

export const HistoryLine = z.discriminatedUnion('type', [
  z
    .strictObject({
      type: z.literal('run'),
      at,
      version: z.literal(1),
      runId: z.string().max(100),
      scenario: z.string().max(100),
      backend: z.string().max(100),
      seed: z.int().min(0),
      nodes: z.array(node).max(NODES_MAX).readonly(),
      claims: Claims.optional(),
      exceptions: Exceptions.optional(),
    })
    .readonly(),
  Invoke,
  Ok,
  /** certainly not done */
  z.strictObject({ type: z.literal('fail'), ...ended, reason: text }).readonly(),
  /** nobody knows whether it was done */
  z.strictObject({ type: z.literal('info'), ...ended, reason: text }).readonly(),
  /** the key was readable on this node for the first time */
  z.strictObject({ type: z.literal('seen'), at, node, key }).readonly(),
  /** a change in a node's status; `p2pUp` and `httpUp` count the peers that are alive or suspect */
  z
    .strictObject({
      type: z.literal('status'),
      at,
      node,
      mode,
      forced,
      p2pUp: z.int().min(0),
      httpUp: z.int().min(0),
    })
    .readonly(),
  z.strictObject({ type: z.literal('unreachable'), at, node, reason: text }).readonly(),
  /** the first digits of the node's Merkle root, whenever it has changed */
  z.strictObject({ type: z.literal('root'), at, node, root: z.string().max(64) }).readonly(),
  /**
   * A phase of a fault. begun: in force somewhere · complete: in force everywhere · lifting · lifted · gone: checked to
   * be gone · unproven: it may not have been in force. `nodes`: the nodes whose process, disk or clock it affects;
   * empty for a partition.
   */
  z
    .strictObject({
      type: z.literal('fault'),
      at,
      id: z.int().min(0),
      phase: z.enum(['begun', 'complete', 'unproven', 'lifting', 'lifted', 'gone']),
      spec: FaultSpec,
      nodes: z.array(node).max(NODES_MAX).readonly(),
    })
    .readonly(),
  /** an intruder without the cluster's key sent a members-only request; `status`: the HTTP status of the answer */
  z
    .strictObject({
      type: z.literal('intrusion'),
      at,
      node,
      what: Localized,
      status: z.int().min(100).max(599),
    })
    .readonly(),
  /** the operator forces a lung, or returns to automatic (null) */
  z.strictObject({ type: z.literal('force'), at, node, mode: forced }).readonly(),
  z.strictObject({ type: z.literal('mark'), at, mark: Mark, node, key: key.optional() }).readonly(),
  /** `ms` null: it never happened; `budgetMs` null: no budget. `from`: when it began */
  z
    .strictObject({
      type: z.literal('measured'),
      at,
      from: at,
      what: Localized,
      ms: ms.nullable(),
      budgetMs: ms.nullable(),
      /** real nodes must meet this budget, and not only its generous limit */
      isStrict: z.literal(true).optional(),
      round: z.int().min(0),
    })
    .readonly(),
  /** something that has a budget but could not be measured, and why */
  z
    .strictObject({
      type: z.literal('unmeasured'),
      at,
      from: at,
      what: Localized,
      why: Localized,
      budgetMs: ms,
      round: z.int().min(0),
    })
    .readonly(),
  /**
   * The machine's load in the last second. `loopMs`: how late the lab's own timers fired. `stalledMs`: how long some
   * task waited for a processor, if the kernel reports it. `flushMs`: the lab's slowest flush of one block; absent in
   * older histories.
   */
  z
    .strictObject({
      type: z.literal('lag'),
      at,
      loopMs: ms,
      stalledMs: ms.nullable(),
      flushMs: ms.nullable().optional(),
    })
    .readonly(),
  /** a serving node exited unexpectedly; `said`: the end of its log; `exitCode` null: ended by a signal */
  z.strictObject({ type: z.literal('died'), at, node, exitCode: z.int().nullable(), said: text }).readonly(),
  /** a step exceeded its hard time limit, and the scenario ended here */
  z.strictObject({ type: z.literal('limit'), at, what: Localized, limitMs: ms, seen: Localized }).readonly(),
  /**
   * One page of a node's final state; a `final` line follows the last page. `id`: the winning record. `version`: the
   * same as `id`, or for a conflict a hash over all its records.
   */
  z
    .strictObject({
      type: z.literal('entries'),
      at,
      node,
      entries: z
        .array(
          z.strictObject({ key, value, version, id: version, conflict: z.boolean(), siblings }).readonly(),
        )
        .max(ENTRIES_MAX)
        .readonly(),
    })
    .readonly(),
  /** entries that the cluster keeps for itself; the root covers them, too */
  z
    .strictObject({
      type: z.literal('reserved'),
      at,
      node,
      entries: z
        .array(z.strictObject({ key, id: version }).readonly())
        .max(ENTRIES_MAX)
        .readonly(),
    })
    .readonly(),
  z
    .strictObject({
      type: z.literal('final'),
      at,
      node,
      root: z.string().max(64),
      /** number of keys, as the node reports it */
      size: z.int().min(0),
    })
    .readonly(),
]);
export type HistoryLine = z.infer<typeof HistoryLine>;

/** The lines of one type. */
export type LineOf<T extends HistoryLine['type']> = Extract<HistoryLine, { readonly type: T }>;
