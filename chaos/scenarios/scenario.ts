/** A scenario: a schedule made from a seed, and the checkers that judge the run. */
import type { Checker } from '../checkers/checker.ts';
import type { FaultSpec } from '../faults/registry.ts';
import type { Localized } from '../kernel/messages/message.ts';
import type { Schedule } from '../nemesis/schedule.ts';

export interface Scenario {
  readonly name: string;
  /** what it does and what is expected */
  readonly says: Localized;
  readonly checkers: readonly Checker[];
  /** the text of its file; absent: it is written in TypeScript */
  readonly source?: string;
  /** Everything that will happen. Throws ScenarioUnsupportedError if there are too few nodes. */
  schedule(options: ScheduleOptions): Schedule;
}

export interface ScheduleOptions {
  readonly nodes: readonly string[];
  readonly seed: number;
  /** how often the steps are repeated; the nodes are shuffled for each round */
  readonly rounds: number;
  /** how long faults may strike; null: as long as the scenario needs */
  readonly durationMs: number | null;
  /** returns null if the cluster supports the fault; used only by scenarios that choose their faults */
  readonly supports: (spec: FaultSpec) => Localized | null;
}
