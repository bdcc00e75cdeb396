/** A scenario: a schedule made from a seed, and the properties that the run must have. */
import type { FaultSpec } from '../fault-spec.ts';
import type { Properties } from '../history/properties.ts';
import type { Schedule } from '../nemesis/schedule.ts';

export interface Scenario extends Properties {
  readonly name: string;
  /** what it does and what is expected */
  readonly says: string;
  /** the text of its file; absent: it is written in TypeScript */
  readonly source?: string | undefined;
  /** used if the user names none */
  readonly seed?: number | undefined;
  /** it draws faults that the machine supports, for as long as the user asks */
  readonly isRandom?: boolean;
  /** The scenario with the values of --var. Absent: it has no variables. @throws UsageError */
  withVariables?(variables: Readonly<Record<string, string>>): Scenario;
  /** Everything that will happen. Throws ScenarioUnsupportedError if there are too few nodes. */
  schedule(options: ScheduleOptions): Schedule;
}

export interface ScheduleOptions {
  readonly layout: Layout;
  readonly seed: number;
  /** how often the steps are repeated; the nodes are shuffled each time */
  readonly rounds: number;
  /** how long faults are injected; null: as long as the scenario needs */
  readonly durationMs: number | null;
  /** returns null if the cluster supports the fault; used only by scenarios that choose their faults */
  readonly findUnsupportedReason: (spec: FaultSpec) => string | null;
}

/** The names in a cluster, known before it starts. */
export interface Layout {
  readonly nodes: readonly string[];
  /** the nodes that clients use */
  readonly servers: readonly string[];
  /** the nodes of each service */
  readonly services: ReadonlyMap<string, readonly string[]>;
  /** the nodes that others dial, and clients do not; those with the most dialling services first */
  readonly dependencies?: readonly string[];
  /** the roles of all ports */
  readonly ports: readonly string[];
}
