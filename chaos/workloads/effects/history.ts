/** Declares what the checks of effects record in the history. These events have names and counts, but no values. */
import { z } from 'zod';
import { defineEvent, ShortText, Timestamp } from '../../core/history/op.ts';
import { EFFECT_TYPES } from '../../core/wire-protocol.ts';

export const MAX_NAME_CHARS = 300;
const Name = z.string().max(MAX_NAME_CHARS);

const EFFECT_FIELDS = {
  /** Equal for the effects that differ only in their values. */
  kind: z.int(),
  effect: z.enum(EFFECT_TYPES),
  name: Name,
  from: ShortText,
  to: ShortText,
  isDoubtful: z.boolean(),
};

const UsualEffect = z.object({
  ...EFFECT_FIELDS,
  count: z.int(),
  /** Whether the effect may come after the response, as that of a worker does. */
  isLater: z.boolean(),
});
export type UsualEffect = z.infer<typeof UsualEffect>;

/** One way in which the requests of a route have gone without a fault. */
const UsualCourse = z.object({
  status: z.int().nullable(),
  sampleCount: z.int(),
  /** In the order of their first occurrences. */
  effects: z.array(UsualEffect).readonly(),
});
export type UsualCourse = z.infer<typeof UsualCourse>;

const ActualEffect = z.object({
  ...EFFECT_FIELDS,
  at: Timestamp,
  /** See `AttributedEffect` in ./attribution.ts. */
  link: z.enum(['certain', 'likely', 'shared']),
  /** Equal for effects with equal values. A hash could reveal a short secret. */
  content: z.int(),
  /** Equal for effects with the same idempotency key, and null for an effect without one. */
  key: z.int().nullable(),
  isEmpty: z.boolean(),
  isResponseLost: z.boolean(),
  /** Whether a fault has hit the process of the sender or the receiver since the previous effect of this kind. */
  followsOutage: z.boolean(),
});
export type ActualEffect = z.infer<typeof ActualEffect>;

const RequestCourse = z.object({
  /** Such as `POST /orders`. It is null for effects whose request is not known. */
  route: Name.nullable(),
  to: ShortText,
  startedAt: Timestamp,
  /** Null if no response came. */
  endedAt: Timestamp.nullable(),
  /** When the request's effects had all come, or would usually have. Absent if no response came. */
  settledAt: Timestamp.optional(),
  status: z.int().nullable(),
  isAccepted: z.boolean(),
  /** Whether no fault was near the request, and most other such requests of its route have their usual effects. */
  isIsolated: z.boolean(),
  effects: z.array(ActualEffect).readonly(),
  usual: z.array(UsualCourse).readonly(),
  /** The usual kinds that may have occurred without being seen, or without being attributed to this request. */
  unseenKinds: z.array(z.int()).readonly(),
  /** How long the lab has waited for missing effects at the end of the run. Null if the run has ended early. */
  waitedMs: z.number().nullable(),
});
export type RequestCourse = z.infer<typeof RequestCourse>;

/** A request whose last effect has come much later than usual. */
const DelayedRequest = z.object({ startedAt: Timestamp, lastEffectAt: Timestamp });
export type DelayedRequest = z.infer<typeof DelayedRequest>;

export const EFFECT_EVENTS = {
  /** A request whose effects differ from the usual ones. */
  deviation: defineEvent('proxy', 'deviation', RequestCourse),
  delays: defineEvent('proxy', 'delays', z.array(DelayedRequest).readonly()),
  /** How many requests were compared, whether the run had too many, and what could not be compared. */
  comparison: defineEvent(
    'proxy',
    'comparison',
    z.object({
      requestCount: z.int(),
      isCut: z.boolean(),
      backgroundEffects: z.array(Name).readonly(),
      irregularRoutes: z.array(Name).readonly(),
    }),
  ),
  /** A fault has held a response back for this long, and the client has kept waiting. */
  outwaited: defineEvent(
    'proxy',
    'outwaited',
    z.object({ from: ShortText, to: ShortText, name: Name, waitedMs: z.number() }),
  ),
};
