/**
 * The schemas of results.json, evidence.json and schedule.json, used to write and to read them. A file of another
 * `VERSION` is refused.
 */
import { z } from 'zod';
import type { Checker } from '../checker.ts';
import { NODES_MAX } from '../fault-spec.ts';
import { Name } from '../util/files.ts';

import { Verdict } from '../verdict.ts';
import { Chapter, Schedule } from '../nemesis/schedule.ts';

export const VERSION = 1;

const Text = z.string().max(20_000);
const Texts = z.array(Text).max(10_000).readonly();
const Count = z.number().int().nonnegative();
const Milliseconds = z.number().nonnegative();

const Backend = z.enum(['containers', 'processes', 'simulated']);

const Measurement = z.strictObject({
  what: Text,
  /** its beginning, on the history's clock */
  from: z.number(),
  /** null: never */
  ms: Milliseconds.nullable(),
  budgetMs: Milliseconds.nullable(),
  round: Count,
});

const CheckResult = z.strictObject({
  checker: z.string().max(100),
  claim: Text,
  verdict: z.enum(['pass', 'fail', 'unknown']),
  detail: Text,
  /** on the history's clock, and where */
  violations: z
    .array(z.strictObject({ what: Text, at: z.number().nullable(), node: z.string().max(100).nullable() }))
    .max(10_000)
    .readonly(),
  /** by name; the name ends in the unit */
  numbers: z.record(z.string().max(100), z.number()).optional(),
  promises: z.array(z.string().max(100)).max(100).readonly().optional(),
});

/** A checker that a scenario switches off, and why. */
const Exception = z.strictObject({ checker: z.string().max(100), reason: Text });

/** `from` and `to` are on the history's clock. */
const PlayedChapter = Chapter.omit({ claims: true, settings: true }).extend({
  from: z.number(),
  to: z.number(),
});
export type PlayedChapter = z.infer<typeof PlayedChapter>;

const Proof = z.strictObject({
  what: Text,
  /** on the history's clock */
  at: z.number(),
  /** A fault may add more. */
  evidence: z.object({
    ok: z.boolean(),
    checks: z
      .array(z.object({ claim: Text, holds: z.boolean() }))
      .max(100_000)
      .readonly(),
    dropped: Count,
    droppedBytes: Count,
  }),
});
export type Proof = z.infer<typeof Proof>;

const Environment = z.strictObject({
  /** null where there is no git checkout */
  commit: z.string().max(64).nullable(),
  /** the checkout differs from its commit */
  dirty: z.boolean(),
  node: z.string().max(64),
  platform: z.string().max(200),
  kernel: z.string().max(200),
  cpu: z.string().max(200),
  cores: Count,
  memoryBytes: Count,
  /** the Docker engine, where it was used */
  engine: z.string().max(200).nullable(),
  images: z
    .array(
      z.strictObject({ name: z.string().max(300), id: z.string().max(100), source: z.string().max(100) }),
    )
    .max(20)
    .readonly(),
});
export type Environment = z.infer<typeof Environment>;

/** The first text of one kind, when it came on the history's clock, and how many of its kind there were. */
const Said = z.strictObject({ text: Text, at: z.number(), times: Count });
const Saids = z.array(Said).max(100).readonly();

/** See ./diagnosis.ts. */
const Diagnosis = z.strictObject({
  nodes: z
    .array(
      z.strictObject({
        node: z.string().max(100),
        isVictim: z.boolean(),
        /** also those that its target excuses */
        deaths: Count,
        firstError: Said.nullable(),
        lines: Saids,
      }),
    )
    .max(10_000)
    .readonly(),
  links: z
    .array(z.strictObject({ from: Text, to: Text, isBroken: z.boolean() }))
    .max(10_000)
    .readonly(),
  failedCalls: Saids,
});
export type Diagnosis = z.infer<typeof Diagnosis>;

export const Results = z.strictObject({
  version: z.literal(VERSION),
  runId: z.string().max(100),
  scenario: z.string().max(100),
  /** the name of the target that was broken */
  target: z.string().max(100),
  says: Text,
  backend: Backend,
  nodes: z.array(z.string().max(100)).max(10_000).readonly(),
  rounds: Count,
  seed: Count,
  /** ISO 8601 */
  startedAt: z.string().max(40),
  tookMs: Milliseconds,
  verdict: Verdict,
  /** why it is not a pass, one line each */
  reasons: Texts,
  /** why a fault of this run is not proven; null: all are */
  unproven: Text.nullable(),
  /** those that began or were skipped; absent: the run had none */
  chapters: z.array(PlayedChapter).max(1_000).readonly().optional(),
  /** of clients, by outcome */
  calls: z.strictObject({ ok: Count, fail: Count, info: Count }),
  measurements: z.array(Measurement).max(100_000).readonly(),
  checks: z.array(CheckResult).max(1_000).readonly(),
  exceptions: z.array(Exception).max(1_000).readonly().optional(),
  /** absent if the target omits it, or if its cluster has not started */
  diagnosis: Diagnosis.optional(),
  /** `harness: …`, `unsupported: …` or `inconclusive: …` */
  aborts: Texts,
  interrupted: z.boolean(),
  cleanUp: z.strictObject({ leftovers: Texts, removed: Count }),
  environment: Environment,
});
export type Results = z.infer<typeof Results>;

export const EvidenceFile = z.strictObject({
  version: z.literal(VERSION),
  proofs: z.array(Proof).max(100_000).readonly(),
});
export type EvidenceFile = z.infer<typeof EvidenceFile>;

/**
 * schedule.json: the options of a run and its complete schedule, written before anything happens. `chaos replay` plays
 * it again.
 */
export const RunPlan = z.strictObject({
  version: z.literal(VERSION),
  scenario: Name,
  says: Text,
  backend: Backend,
  /** how many serve clients; null: the target's default */
  nodes: z.int().min(1).max(NODES_MAX).nullable(),
  rounds: Count,
  durationMs: Milliseconds.nullable(),
  strictTiming: z.boolean().default(false),
  seed: Count,
  schedule: Schedule,
});
export type RunPlan = z.infer<typeof RunPlan>;

export const GATE_VERSION = 1;

/** The checkers that are known to fail in a scenario. It passes the gate if exactly these failed. */
const Known = z.strictObject({ breaks: z.array(z.string().max(100)).max(100).readonly(), verdict: Verdict });
export type Known = z.infer<typeof Known>;

/** Which gate was run. The quick gate has only the few scenarios that every change must pass. */
const GateScope = z.enum(['quick', 'full']);
export type GateScope = z.infer<typeof GateScope>;

/** results.json of a gate; its runs are in directories beside it. */
export const GateResults = z.strictObject({
  version: z.literal(GATE_VERSION),
  gateId: z.string().max(100),
  /** the name of the target */
  target: z.string().max(100),
  /** Labs up to version 2.0.0 did not record the scope. */
  scope: GateScope.optional(),
  backend: Backend,
  nodes: Count,
  seed: Count,
  startedAt: z.string().max(40),
  tookMs: Milliseconds,
  verdict: Verdict,
  /** why it stopped before its end, if no run is to blame */
  error: Text.optional(),
  runs: z
    .array(
      z.strictObject({
        scenario: z.string().max(100),
        directory: z.string().max(200),
        verdict: Verdict,
        reasons: Texts,
        tookMs: Milliseconds,
        /** calls of clients */
        succeeded: Count,
        chapters: Results.shape.chapters,
        known: Known.optional(),
        /** it was inconclusive, and the next run counts instead */
        isRepeated: z.literal(true).optional(),
      }),
    )
    .max(1_000)
    .readonly(),
  /** unsupported scenarios that do not keep the gate from passing */
  allowedSkips: Texts,
  /** scenarios that were left out, by the quick gate or --shard, or because the gate stopped early */
  notRun: Texts,
  environment: Environment,
});
export type GateResults = z.infer<typeof GateResults>;

/** The part of a run's results that the gate's results repeat. */
export function toldByGate(
  { scenario, verdict, reasons, tookMs, calls, chapters }: Results,
  directory: string,
): GateResults['runs'][number] {
  return {
    scenario,
    directory,
    verdict,
    reasons,
    tookMs,
    succeeded: calls.ok,
    ...(chapters && { chapters }),
  };
}

/** The scenarios that a run stands for: its chapters, or else itself. */
export function scenariosIn(
  run: Pick<Results, 'scenario' | 'verdict' | 'chapters'>,
): readonly { readonly name: string; readonly isSkipped: boolean }[] {
  return (
    run.chapters?.map(({ name, skipped }) => ({ name, isSkipped: skipped !== undefined })) ?? [
      { name: run.scenario, isSkipped: run.verdict === 'unsupported' },
    ]
  );
}

/** The chapters in which a check saw a violation, in their order. */
export function failedChapters({ checks, chapters = [] }: Results): readonly string[] {
  const times = checks.flatMap(({ violations }) => violations.flatMap(({ at }) => at ?? []));
  const played = chapters.filter(({ skipped }) => skipped === undefined);
  // A fault reports its times in whole ms of another clock, so one may be 1 ms early.
  const failed = new Set(times.map((at) => played.findLast(({ from, to }) => from - 1 <= at && at <= to)));
  return played.flatMap((chapter) => (failed.has(chapter) ? chapter.name : []));
}

/** What a run left: its results, the evidence of its faults, and where its files are. */
export interface Run {
  readonly results: Results;
  readonly proofs: readonly Proof[];
  readonly directory: string;
}

/** One run of one scenario of a gate. */
export interface Attempt extends Run {
  /** checkers that are known to fail */
  readonly breaks: readonly string[];
  /** how it counts for the gate: with `breaks`, it passes if exactly these failed */
  readonly verdict: Verdict;
  readonly reasons: readonly string[];
  /** it was inconclusive, and the next attempt counts instead */
  readonly isRepeated: boolean;
  /** a chapter that has failed in the attempt before, alone on a new cluster */
  readonly isReplay?: true;
}

/** What the reports say about a target, besides its results. */
export interface TargetTexts {
  /** default: its name */
  readonly title?: string;
  /** by the ids that its checkers name. `gap`: the part that its gate does not test */
  readonly promises?: Readonly<Record<string, { readonly says: string; readonly gap?: string }>>;
  /** how its time budgets are enforced */
  readonly budgetsDescription?: string;
  /** its own texts in the second language of the reports, by their English text */
  readonly translations?: Readonly<Record<string, string>>;
}

export interface Gate {
  readonly results: GateResults;
  readonly attempts: readonly Attempt[];
  /** How many scenarios the gate set out to run. It runs fewer if it stops early. */
  readonly plannedCount: number;
  /** `properties`: promises, or the names of checkers */
  readonly target: TargetTexts & { readonly properties: readonly string[] };
  /** of the whole gate, also of its scenarios that were not run. A promise holds if all of its checkers have passed */
  readonly checkers: readonly Pick<Checker, 'name' | 'claim' | 'promises'>[];
  readonly directory: string;
}

/** The names of the checkers that failed. */
export function failedIn({ checks }: Pick<Results, 'checks'>): readonly string[] {
  return checks.flatMap(({ verdict, checker }) => (verdict === 'fail' ? checker : []));
}
