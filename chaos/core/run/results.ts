/**
 * Defines the schemas of the result files of a chaos run: results.json, evidence.json and schedule.json. The lab uses
 * these schemas both to write and to read the files, and refuses a file that has another format version.
 *
 * The target is the system under test. A gate runs all scenarios that the target must pass, and writes a results.json
 * of its own. A checker tests one property of a run.
 * Several scenarios may share a cluster in one run, and each of them is then called a chapter.
 *
 * Times within a run, such as `at`, `from` and `to`, are in ms since the run began.
 */
import { z } from 'zod';
import { Sequence } from '../checker.ts';
import type { Checker } from '../checker.ts';
import { MAX_NODES } from '../fault-spec.ts';
import { Name } from '../util/files.ts';
import { Verdict } from '../verdict.ts';
import { Chapter, Schedule } from '../nemesis/schedule.ts';

/** The format version of the three files of a run. */
export const RUN_FORMAT_VERSION = 1;

const Text = z.string().max(20_000);
const TextList = z.array(Text).max(10_000).readonly();
const Count = z.number().int().nonnegative();
const Milliseconds = z.number().nonnegative();

const Backend = z.enum(['containers', 'processes', 'simulated']);

/** A measured duration, such as the time that a recovery took. */
const Measurement = z.strictObject({
  /** The name of the measurement. */
  what: Text,
  /** When the measured interval began. */
  from: z.number(),
  /** The duration, or null if the expected event never happened. */
  ms: Milliseconds.nullable(),
  /** The longest duration that the scenario allows, or null if there is no budget. */
  budgetMs: Milliseconds.nullable(),
  /** The duration above which a check fails, if the target tolerates more than `budgetMs`. */
  limitMs: Milliseconds.optional(),
  /** The steps of a scenario may be repeated in several rounds. This is the round of the measurement. */
  round: Count,
});

/** The result of one checker. */
const CheckResult = z.strictObject({
  checker: z.string().max(100),
  /** The property that the checker tests, as a sentence. */
  claim: Text,
  verdict: z.enum(['pass', 'fail', 'unknown']),
  /** What the checker observed, in one line. */
  detail: Text,
  /** The observations that contradict the claim, each with its time and its node if these are known. */
  violations: z
    .array(
      z.strictObject({
        what: Text,
        at: z.number().nullable(),
        node: z.string().max(100).nullable(),
        symptom: Text.optional(),
        sequence: Sequence.optional(),
        until: z.number().optional(),
        likelyAt: z.number().optional(),
        remedy: Text.optional(),
        step: z.int().optional(),
      }),
    )
    .max(10_000)
    .readonly(),
  /** Counts and durations by name. Each name ends in its unit. */
  numbers: z.record(z.string().max(100), z.number()).optional(),
  /** The ids of the target's promises (its documented guarantees) that this check tests. */
  promises: z.array(z.string().max(100)).max(100).readonly().optional(),
});

/** A checker that the scenario switches off, with the reason. */
const Exception = z.strictObject({ checker: z.string().max(100), reason: Text });

/** A chapter that began or was skipped, with the times of its start and its end. */
const RecordedChapter = Chapter.omit({ claims: true, settings: true }).extend({
  from: z.number(),
  to: z.number(),
});
export type RecordedChapter = z.infer<typeof RecordedChapter>;

/** The evidence that a fault took effect, or that it was gone afterwards. */
const Proof = z.strictObject({
  /** Names the fault and the state that the evidence proves. */
  what: Text,
  /** When the proof was recorded. */
  at: z.number(),
  /** This object is not strict, because a fault may add further fields. */
  evidence: z.object({
    /** Whether all checks hold. */
    ok: z.boolean(),
    checks: z
      .array(z.object({ claim: Text, holds: z.boolean() }))
      .max(100_000)
      .readonly(),
    /** How many packets the fault has dropped. */
    dropped: Count,
    droppedBytes: Count,
  }),
});
export type Proof = z.infer<typeof Proof>;

/** The code and the machine with which a run was made. */
const Environment = z.strictObject({
  /** The git commit, or null if there is no git checkout. */
  commit: z.string().max(64).nullable(),
  /** Whether the checkout has uncommitted changes. */
  dirty: z.boolean(),
  /** The version of Node.js. */
  node: z.string().max(64),
  platform: z.string().max(200),
  kernel: z.string().max(200),
  cpu: z.string().max(200),
  cores: Count,
  memoryBytes: Count,
  /** The Docker engine, or null if the run used no engine or the engine did not respond. */
  engine: z.string().max(200).nullable(),
  /** The container images of the run. `source` is the hash of an image's build inputs, or empty if unknown. */
  images: z
    .array(
      z.strictObject({ name: z.string().max(300), id: z.string().max(100), source: z.string().max(100) }),
    )
    .max(20)
    .readonly(),
});
export type Environment = z.infer<typeof Environment>;

/** A group of similar messages: the text of the first message, its time, and the number of messages in the group. */
const MessageGroup = z.strictObject({ text: Text, at: z.number(), times: Count });
const MessageGroups = z.array(MessageGroup).max(100).readonly();

/** Hints at the cause of a failure, taken from the nodes' logs and the clients' errors. See ./diagnosis.ts. */
const Diagnosis = z.strictObject({
  nodes: z
    .array(
      z.strictObject({
        node: z.string().max(100),
        /** Whether a fault affected the node directly. */
        isVictim: z.boolean(),
        /** How often the node exited unexpectedly, including the exits that the target allows. */
        deaths: Count,
        /** The first kind of error that the node logged only after the first fault, with a stack frame. */
        firstError: MessageGroup.extend({ frame: Text.optional() }).nullable(),
        /** Other messages that the node logged only after the first fault. */
        lines: MessageGroups,
      }),
    )
    .max(10_000)
    .readonly(),
  /** The connections between nodes. `isBroken` is true if a link fault affected the connection. */
  links: z
    .array(z.strictObject({ from: Text, to: Text, isBroken: z.boolean() }))
    .max(10_000)
    .readonly(),
  failedCalls: MessageGroups,
});
export type Diagnosis = z.infer<typeof Diagnosis>;

/** The content of a run's results.json. */
export const RunResults = z.strictObject({
  version: z.literal(RUN_FORMAT_VERSION),
  runId: z.string().max(100),
  scenario: z.string().max(100),
  /** The name of the system under test. */
  target: z.string().max(100),
  /** The description of the scenario. */
  says: Text,
  backend: Backend,
  nodes: z.array(z.string().max(100)).max(10_000).readonly(),
  /** How often the steps of the scenario were repeated. */
  rounds: Count,
  seed: Count,
  /** The start of the run in ISO 8601 format. */
  startedAt: z.string().max(40),
  tookMs: Milliseconds,
  verdict: Verdict,
  /** The reasons why the run did not pass, one line for each. */
  reasons: TextList,
  /** The first reason why a fault of this run is not proven, or null if all faults are proven. */
  unproven: Text.nullable(),
  /** The chapters that began or were skipped. The field is absent if the run had no chapters. */
  chapters: z.array(RecordedChapter).max(1_000).readonly().optional(),
  /** How many calls of clients succeeded (`ok`), failed (`fail`), or had an unknown outcome (`info`). */
  calls: z.strictObject({ ok: Count, fail: Count, info: Count }),
  measurements: z.array(Measurement).max(100_000).readonly(),
  checks: z.array(CheckResult).max(1_000).readonly(),
  /** The checkers that the scenario switches off. */
  exceptions: z.array(Exception).max(1_000).readonly().optional(),
  /** The field is absent if the target switches the diagnosis off, or if the cluster did not start. */
  diagnosis: Diagnosis.optional(),
  /** Why the run ended early. Each text begins with `harness:`, `unsupported:` or `inconclusive:`. See ./abort.ts. */
  aborts: TextList,
  interrupted: z.boolean(),
  /** The resources that the clean-up could not remove, and the number of resources that it removed. */
  cleanUp: z.strictObject({ leftovers: TextList, removed: Count }),
  environment: Environment,
});
export type RunResults = z.infer<typeof RunResults>;

/** The content of a run's evidence.json. */
export const EvidenceFile = z.strictObject({
  version: z.literal(RUN_FORMAT_VERSION),
  proofs: z.array(Proof).max(100_000).readonly(),
});
export type EvidenceFile = z.infer<typeof EvidenceFile>;

/**
 * The content of a run's schedule.json: the options of the run and its complete schedule. The file is written before
 * the first step, and the `replay` command runs the schedule again.
 */
export const RunPlan = z.strictObject({
  version: z.literal(RUN_FORMAT_VERSION),
  scenario: Name,
  /** The description of the scenario. */
  says: Text,
  backend: Backend,
  /** How many nodes serve clients, or null for the target's default. */
  nodes: z.int().min(1).max(MAX_NODES).nullable(),
  rounds: Count,
  /** How long faults are injected, or null to let the scenario decide. */
  durationMs: Milliseconds.nullable(),
  /** Whether real nodes must meet their time budgets exactly. Otherwise more generous limits apply to them. */
  strictTiming: z.boolean().default(false),
  seed: Count,
  schedule: Schedule,
});
export type RunPlan = z.infer<typeof RunPlan>;

/** The format version of a gate's results.json. */
export const GATE_FORMAT_VERSION = 1;

/**
 * Describes a scenario that is expected to fail. `breaks` names the checkers that must fail. `verdict` is `pass` if
 * exactly those checkers failed.
 */
const KnownFailures = z.strictObject({
  breaks: z.array(z.string().max(100)).max(100).readonly(),
  verdict: Verdict,
});
export type KnownFailures = z.infer<typeof KnownFailures>;

/** Which gate was run. The quick gate has only the few scenarios that every change must pass. */
const GateScope = z.enum(['quick', 'full']);
export type GateScope = z.infer<typeof GateScope>;

/** The content of a gate's results.json. The runs of the gate are in directories next to that file. */
export const GateResults = z.strictObject({
  version: z.literal(GATE_FORMAT_VERSION),
  gateId: z.string().max(100),
  /** The name of the system under test. */
  target: z.string().max(100),
  scope: GateScope,
  /** The part of the gate that `--shard` has selected. The first part has the index 1. */
  shard: z.strictObject({ index: Count, count: Count }).optional(),
  backend: Backend,
  /** The largest number of nodes in any of the runs. */
  nodes: Count,
  seed: Count,
  startedAt: z.string().max(40),
  tookMs: Milliseconds,
  verdict: Verdict,
  /** Why the gate stopped early, if the cause was not one of its runs. */
  error: Text.optional(),
  runs: z
    .array(
      z.strictObject({
        scenario: z.string().max(100),
        directory: z.string().max(200),
        verdict: Verdict,
        reasons: TextList,
        tookMs: Milliseconds,
        /** How many calls of clients succeeded. */
        succeeded: Count,
        chapters: RunResults.shape.chapters,
        known: KnownFailures.optional(),
        /** Whether this run was inconclusive, so that the next run counts in its place. */
        isRepeated: z.literal(true).optional(),
      }),
    )
    .max(1_000)
    .readonly(),
  /** The unsupported scenarios that do not prevent the gate from passing. */
  allowedSkips: TextList,
  /** The scenarios that did not run, because the quick gate or `--shard` left them out, or the gate stopped early. */
  notRun: TextList,
  environment: Environment,
});
export type GateResults = z.infer<typeof GateResults>;

/** Returns the part of a run's results that the gate's results repeat. */
export function summarizeRunForGate(results: RunResults, directory: string): GateResults['runs'][number] {
  const { scenario, verdict, reasons, tookMs, calls, chapters } = results;
  const summary = { scenario, directory, verdict, reasons, tookMs, succeeded: calls.ok };
  return chapters === undefined ? summary : { ...summary, chapters };
}

/** Lists the scenarios that a run covers: its chapters, or its only scenario if it has no chapters. */
export function listRunScenarios(
  run: Pick<RunResults, 'scenario' | 'verdict' | 'chapters'>,
): readonly { readonly name: string; readonly isSkipped: boolean }[] {
  if (run.chapters === undefined) return [{ name: run.scenario, isSkipped: run.verdict === 'unsupported' }];
  return run.chapters.map(({ name, skipped }) => ({ name, isSkipped: skipped !== undefined }));
}

/** Returns the names of the chapters in which a checker found a violation, in the order in which they ran. */
export function listFailedChapters({ checks, chapters = [] }: RunResults): readonly string[] {
  const violations = checks.flatMap((check) => check.violations);
  const violationTimes = violations.map(({ at }) => at).filter((time) => time !== null);
  const executedChapters = chapters.filter(({ skipped }) => skipped === undefined);
  const chaptersWithViolations = new Set(violationTimes.map((time) => findChapterAt(chapters, time)));

  return executedChapters.filter((chapter) => chaptersWithViolations.has(chapter)).map(({ name }) => name);
}

/** Returns the name of the scenario that ran at this time, which outside all chapters is the name of the run. */
export function findScenarioAt({ scenario, chapters = [] }: RunResults, time: number): string {
  return findChapterAt(chapters, time)?.name ?? scenario;
}

function findChapterAt(chapters: readonly RecordedChapter[], time: number): RecordedChapter | undefined {
  // Faults report their times from another clock, in whole ms. An event may therefore seem to happen 1 ms before its
  // chapter began.
  return chapters.findLast(
    ({ from, to, skipped }) => skipped === undefined && from - 1 <= time && time <= to,
  );
}

/** A completed run: its results, the evidence of its faults, and the directory that contains its files. */
export interface Run {
  readonly results: RunResults;
  readonly proofs: readonly Proof[];
  readonly directory: string;
}

/** One run within a gate. */
export interface GateAttempt extends Run {
  /** The names of the checkers that are known to fail in this scenario. */
  readonly knownFailures: readonly string[];
  /** The verdict that counts for the gate. If checkers are known to fail, it is `pass` only if exactly those failed. */
  readonly verdict: Verdict;
  readonly reasons: readonly string[];
  /** Whether this attempt was inconclusive, so that the next attempt counts in its place. */
  readonly isRepeated: boolean;
  /** Whether this attempt ran a failed chapter of the previous attempt again, alone on a new cluster. */
  readonly isReplay?: true;
}

/** The texts with which reports describe a target. */
export interface TargetTexts {
  /** The title of the target in reports. Default: the name of the target. */
  readonly title?: string;
  /** The guarantees that the target gives, by the ids with which its checkers refer to them. */
  readonly promises?: Readonly<Record<string, TargetPromise>>;
  /** Explains how the target's time budgets are enforced. */
  readonly budgetsDescription?: string;
  /** Maps each English text of the target to its translation into the second language of the reports. */
  readonly translations?: Readonly<Record<string, string>>;
}

/** A guarantee that a target gives to its users. */
interface TargetPromise {
  /** The guarantee as a sentence. */
  readonly statement: string;
  /** Describes the part of the guarantee that the gate does not test. */
  readonly gap?: string;
}

/** A completed gate, with everything that its reports need. */
export interface CompletedGate {
  readonly results: GateResults;
  readonly attempts: readonly GateAttempt[];
  /** How many scenarios the gate set out to run. It runs fewer if it stops early. */
  readonly plannedCount: number;
  /** `properties` names what the report lists. Each item is the id of a promise or the name of a checker. */
  readonly target: TargetTexts & { readonly properties: readonly string[] };
  /**
   * The checkers of all the gate's scenarios, including the scenarios that did not run. A promise counts as kept only
   * if all its checkers have passed.
   */
  readonly checkers: readonly Pick<Checker, 'name' | 'claim' | 'promises'>[];
  readonly directory: string;
}

/** Returns the names of the checkers that failed. */
export function listFailedCheckers({ checks }: Pick<RunResults, 'checks'>): readonly string[] {
  const failedChecks = checks.filter(({ verdict }) => verdict === 'fail');
  return failedChecks.map(({ checker }) => checker);
}
