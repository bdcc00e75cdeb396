/** A scenario: what shall happen, from a seed, and who judges it. */
import type { Checker } from '../checkers/checker.ts';
import type { FaultSpec } from '../faults/registry.ts';
import type { Spoken } from '../kernel/messages/message.ts';
import type { Schedule } from '../player/schedule.ts';

export interface Scenario {
  readonly name: string;
  /** what it does and what is expected */
  readonly says: Spoken;
  readonly checkers: readonly Checker[];
  /** the text of its file; absent: it is written in TypeScript */
  readonly source?: string;
  /** Everything that will happen. Throws ScenarioUnsupportedError where these nodes are too few. */
  schedule(options: ScheduleOptions): Schedule;
}

export interface ScheduleOptions {
  readonly nodes: readonly string[];
  readonly seed: number;
  /** how often everything happens, each time to other nodes */
  readonly rounds: number;
  /** how long faults may strike; null: as long as the scenario needs */
  readonly durationMs: number | null;
  /** null where the cluster can do it; only a schedule that may choose its faults asks */
  readonly supports: (spec: FaultSpec) => Spoken | null;
}
