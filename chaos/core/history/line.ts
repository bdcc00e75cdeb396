/**
 * The schema of a history: one line for everything that a client, the observer or a fault did or saw. Checkers read
 * these lines and nothing else. Every part of a line is bounded, so that a history from anywhere can be read safely.
 *
 * Times are ms since the run began, on the lab's clock. Lines stand in the order in which they were recorded; a fault
 * that reports its start afterwards is recorded with the earlier time.
 */
import { z } from 'zod';
import { FaultSpec } from '../../faults/registry.ts';
import { AdapterInvoke, AdapterOk, Readback } from '../../workloads/adapter/adapter-lines.ts';
import { LEDGER_LINES } from '../../lattice/ledger/ledger-lines.ts';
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
/** Written by the lab, for people. */
const Sentence = z.string().max(20_000);
const ms = z.number().min(0).max(MS_MAX);
const mode = z.enum(['P2P', 'HTTP', 'NONE']);
const forced = z.enum(['P2P', 'HTTP']).nullable();

/** Stands for a value. No two writes have the same; a delete has null instead. */
const label = z.string().max(100);
const labels = z.array(label.nullable()).max(ENTRIES_MAX).readonly();
const keys = z.array(key).max(ENTRIES_MAX).readonly();
const pairs = <T extends z.ZodType>(what: T) =>
  z
    .array(z.tuple([key, what]).readonly())
    .max(ENTRIES_MAX)
    .readonly();

/** `values`: the winner and its siblings; empty: the key has no value */
const found = { values: labels, conflict: z.boolean() };
const Found = z.strictObject(found).readonly();
export type Found = z.infer<typeof Found>;

/** A key in the end: its live records, the winner first, and how a listing shows it. */
const FinalEntry = z
  .strictObject({
    key,
    /** `expiry`: a value that expires, or the tombstone of one */
    records: z
      .array(
        z
          .strictObject({ id: version, value: label.nullable(), expiry: z.literal(true).optional() })
          .readonly(),
      )
      .max(ENTRIES_MAX)
      .readonly(),
    listed: z
      .array(z.strictObject({ ...found, version }).readonly())
      .max(2)
      .readonly(),
  })
  .readonly();
export type FinalEntry = z.infer<typeof FinalEntry>;

const w = z.enum(['majority', 'all']).optional();
const started = { type: z.literal('invoke'), at, op, node };
const Invoke = z.discriminatedUnion('f', [
  AdapterInvoke,
  z
    .strictObject({
      ...started,
      f: z.literal('write'),
      key,
      value: label.nullable(),
      ttlMs: z.int().positive().optional(),
      w,
      /** a condition: the key has the version of this write; null: it has no value */
      expects: label.nullable().optional(),
      /** what is wrong with the request, on purpose */
      invalid: label.optional(),
    })
    .readonly(),
  /** `prefix`: the client deletes by this prefix, and `entries` are the keys that it has written there */
  z
    .strictObject({
      ...started,
      f: z.literal('batch'),
      entries: pairs(label.nullable()),
      prefix: key.optional(),
      w,
    })
    .readonly(),
  z.strictObject({ ...started, f: z.literal('read'), key }).readonly(),
  z.strictObject({ ...started, f: z.literal('prove'), key }).readonly(),
  /** `keys`: all that were written in the range, in the order of the listing */
  z.strictObject({ ...started, f: z.literal('list'), keys }).readonly(),
  /** Begins with the write of the last key, a marker, and ends with the event of that write. */
  z.strictObject({ ...started, f: z.literal('watch'), keys, openedAt: at }).readonly(),
]);

const ended = {
  at,
  op,
  node,
  /** a try had no answer, or a 5xx */
  retried: z.literal(true).optional(),
  /** when the first and the last of several 5xx came */
  refused: z.tuple([at, at]).readonly().optional(),
};
/** `status`: of the HTTP answer; 0: there was none */
const undone = { ...ended, reason: text, status: z.int().min(0).max(999).optional() };
const done = { type: z.literal('ok'), ...ended };
const Ok = z.discriminatedUnion('f', [
  AdapterOk,
  z.strictObject({ ...done, f: z.literal('write'), acks: z.number() }).readonly(),
  z.strictObject({ ...done, f: z.literal('batch'), acks: z.number().optional() }).readonly(),
  z.strictObject({ ...done, f: z.literal('read'), found: Found }).readonly(),
  /** `signer`: the node's id */
  z
    .strictObject({ ...done, f: z.literal('prove'), found: Found, proof: z.unknown(), signer: node })
    .readonly(),
  z.strictObject({ ...done, f: z.literal('list'), listed: pairs(Found) }).readonly(),
  /** `events`: since the last snapshot began. `liveAt`: when that snapshot was complete */
  z.strictObject({ ...done, f: z.literal('watch'), events: pairs(label.nullable()), liveAt: at }).readonly(),
]);

/**
 * steady: the cluster is healthy and the workloads run · healed: the last fault is lifted · recovered: it serves as
 * before · converged: the clients have stopped, and all nodes have one root
 */
const Mark = z.enum(['steady', 'healed', 'recovered', 'converged']);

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
  Readback,
  ...LEDGER_LINES,
  /** certainly not done */
  z.strictObject({ type: z.literal('fail'), ...undone }).readonly(),
  /** nobody knows whether it was done */
  z.strictObject({ type: z.literal('info'), ...undone }).readonly(),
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
  /** a question to a node, for the checker `check`. `found` null: no answer. A control tests the other probes */
  z
    .strictObject({
      type: z.literal('probe'),
      at,
      node,
      check: z.enum([
        'members-only',
        'no-forgery',
        'starts-without-p2p',
        'newcomer-waits',
        'refuses-when-full',
        'restored-copy',
      ]),
      what: Sentence,
      wanted: z.array(key).max(10).readonly(),
      found: text.nullable(),
      isControl: z.boolean().optional(),
    })
    .readonly(),
  /**
   * The bytes that a node sent on each lung while it spread one large value, and the secrets that were readable in
   * them. `captured` null: the capture is incomplete, the value did not arrive, or the mode changed.
   */
  z
    .strictObject({
      type: z.literal('traffic'),
      at,
      node,
      mode: z.enum(['P2P', 'HTTP']),
      valueBytes: z.int().min(1),
      captured: z
        .strictObject({
          p2p: z.int().min(0),
          http: z.int().min(0),
          readable: z.array(z.strictObject({ lung: z.enum(['p2p', 'http']), text: key })).max(100),
          repeatsKeystream: z.boolean().optional(),
        })
        .nullable(),
    })
    .readonly(),
  /** the operator forces a lung, or returns to automatic (null) */
  z.strictObject({ type: z.literal('force'), at, node, mode: forced }).readonly(),
  z.strictObject({ type: z.literal('mark'), at, mark: Mark, node }).readonly(),
  /** `ms` null: it never happened; `budgetMs` null: no budget. `from`: when it began */
  z
    .strictObject({
      type: z.literal('measured'),
      at,
      from: at,
      what: Sentence,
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
      what: Sentence,
      why: Sentence,
      budgetMs: ms,
      round: z.int().min(0),
    })
    .readonly(),
  /** a serving node exited unexpectedly; `said`: the end of its log; `exitCode` null: ended by a signal */
  z.strictObject({ type: z.literal('died'), at, node, exitCode: z.int().nullable(), said: text }).readonly(),
  /** a step exceeded its hard time limit, and the scenario ended here */
  z.strictObject({ type: z.literal('limit'), at, what: Sentence, limitMs: ms, seen: Sentence }).readonly(),
  /** One page of a node's final state; a `final` line follows the last page. */
  z
    .strictObject({
      type: z.literal('entries'),
      at,
      node,
      entries: z.array(FinalEntry).max(ENTRIES_MAX).readonly(),
    })
    .readonly(),
  z
    .strictObject({
      type: z.literal('final'),
      at,
      node,
      /** the root and the number of keys that the node has signed together with its records */
      root: z.string().max(64),
      size: z.int().min(0),
      /** the root in its other answers */
      told: z.array(z.string().max(64)).max(10).readonly(),
      /** how many keys its other listings have */
      counts: z.array(z.number()).max(10).readonly(),
      /** false: its root changed while it was read */
      isSteady: z.boolean(),
    })
    .readonly(),
]);
export type HistoryLine = z.infer<typeof HistoryLine>;

/** The lines of one type. */
export type LineOf<T extends HistoryLine['type']> = Extract<HistoryLine, { readonly type: T }>;
