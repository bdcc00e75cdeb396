/** What the lab observes of the lattice's nodes besides the calls of clients: the events of the process `lattice`. */
import { z } from 'zod';
import { defineEvent, defineNodeEvent } from 'aethel-chaos/plugin';
import { LongText, ShortText } from './history-fields.ts';
import { Found, key, label, listOf } from './store/calls.ts';

const count = z.int().min(0);
const root = z.string().max(64);
const version = z.string().max(200);
const lung = z.enum(['P2P', 'HTTP']);

/** A key in the end: its live records, the winner first, and how a listing shows it. */
const FinalEntry = z.strictObject({
  key,
  /** `expiry`: a value that expires, or the tombstone of one */
  records: listOf(z.strictObject({ id: version, value: label, expiry: z.literal(true).optional() })),
  listed: z.array(Found.extend({ version })).max(2).readonly(),
});
export type FinalEntry = z.infer<typeof FinalEntry>;

/** A question to a node, for the checker `check`. `found` null: no answer. A control tests the other probes. */
const Probe = z.strictObject({
  check: ShortText,
  what: LongText,
  wanted: z.array(key).max(10).readonly(),
  found: LongText.nullable(),
  isControl: z.boolean().optional(),
});
export type Probe = z.infer<typeof Probe>;

/**
 * The bytes that a node sent on each lung while it spread one large value, and the secrets that were readable in them.
 * `captured` null: the capture is incomplete, the value did not arrive, or the mode changed.
 */
const Traffic = z.strictObject({
  mode: lung,
  valueBytes: z.int().min(1),
  captured: z
    .strictObject({
      p2p: count,
      http: count,
      readable: z.array(z.strictObject({ lung: z.enum(['p2p', 'http']), text: key })).max(100),
      repeatsKeystream: z.boolean().optional(),
    })
    .nullable(),
});
export type Traffic = z.infer<typeof Traffic>;

/** What a process has added to its `CpuTimes` (./cluster/cpu-times.ts). */
const CpuUse = z.strictObject({ ranMs: count, waitedMs: count, usedMs: count });

/** The last `ms`. `lateMs`: how late the lab's timer was. null: this machine does not tell. */
const CpuSample = z.strictObject({
  ms: count,
  lateMs: count,
  lab: CpuUse.nullable(),
  cluster: z.strictObject({ cores: z.int().min(1), nodes: z.record(ShortText, CpuUse) }).nullable(),
});
export type CpuSample = z.infer<typeof CpuSample>;

export const OBSERVED = {
  /** the nodes have small limits: a stopped member counts for `stoppedMs`, and a silent one for `absenceMs` */
  limits: defineEvent('lattice', 'limits', z.strictObject({ stoppedMs: count, absenceMs: count })),
  cpu: defineEvent('lattice', 'cpu', CpuSample),
  /** the scenario multiplies the checkers' time limits by this number */
  timeLimitFactor: defineEvent('lattice', 'time-limit-factor', z.int().min(1).max(5)),
  /** this key was readable on the node for the first time */
  seen: observation('seen', key),
  /** a change in a node's status; `p2pUp` and `httpUp` count the peers that are alive or suspect */
  status: observation(
    'status',
    z.strictObject({
      mode: z.enum(['P2P', 'HTTP', 'NONE']),
      forced: lung.nullable(),
      p2pUp: count,
      httpUp: count,
    }),
  ),
  /** why it gives no status */
  unreachable: observation('unreachable', LongText),
  /** for how long the node has at least lacked an acknowledged write of another, in ms, whenever that class changes */
  behind: observation('behind', count),
  /** with all clients waiting, every node has reported this root */
  rootsMet: defineEvent('lattice', 'roots-met', root),
  /** the operator forces a lung, or returns to automatic (null) */
  force: observation('force', lung.nullable()),
  probe: observation('probe', Probe),
  /** one part of the audit after a recovery: what was still wrong at its time limit; empty: nothing */
  audit: defineEvent(
    'lattice',
    'audit',
    z.strictObject({
      check: ShortText,
      from: z.number(),
      problems: z.array(z.strictObject({ node: ShortText, what: LongText })).readonly(),
    }),
  ),
  /** how many seeds of the simulator were played, and those that failed; `promise` null: something has thrown */
  swarm: defineEvent(
    'lattice',
    'swarm',
    z.strictObject({
      seeds: count,
      failed: z
        .array(z.strictObject({ seed: count, promise: ShortText.nullable(), text: LongText }))
        .max(100),
    }),
  ),
  traffic: observation('traffic', Traffic),
  /** one page of a node's final state; `final` follows the last page */
  entries: observation('entries', listOf(FinalEntry)),
  final: observation(
    'final',
    z.strictObject({
      /** the root and the number of keys that the node has signed together with its records */
      root,
      size: count,
      /** the root in its other answers */
      told: z.array(root).max(10).readonly(),
      /** how many keys its other listings have */
      counts: z.array(z.number()).max(10).readonly(),
      /** false: its root changed while it was read */
      isSteady: z.boolean(),
    }),
  ),
};

function observation<Value>(f: string, schema: z.ZodType<Value>) {
  return defineNodeEvent('lattice', f, schema);
}
