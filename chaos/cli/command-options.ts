/**
 * The types of the lab's parsed commands. ./cli.ts creates a `Command` from the command-line arguments, and
 * ./commands.ts performs it.
 *
 * A target is the system under test, which the user describes in a target file or module. A scenario lists the faults
 * to inject and the claims to check, and a run is one execution of a scenario.
 */
import type { ExploreOptions } from '../search/explore.ts';
import type { SweepOptions } from '../api/types.ts';
import type { LabBackend } from '../core/cluster.ts';
import type { GateFlags, SeedOptions } from '../core/run/gate.ts';
import type { GateScope } from '../core/run/results.ts';
import type { PackOptions, VerifyOptions } from '../pack/commands.ts';
import type { ScaffoldChoices } from '../compose/scaffold.ts';

export type Command =
  | RunCommand
  | GateCommand
  | ExploreCommand
  | SweepCommand
  | MergeCommand
  | ReplayCommand
  | ShrinkCommand
  | ExportCommand
  | PackCommand
  | TargetCheckCommand
  | TargetSchemaCommand
  | NewCommand
  | VerifyCommand
  | ListCommand
  | DoctorCommand
  | CleanCommand
  | HelpCommand;

/** The options that the commands `run`, `gate` and `explore` share. */
export interface CommonRunOptions extends SeedOptions {
  /** The target's file, from `--target` or else from `--default-target`. Undefined if the user has passed neither. */
  readonly target?: string | undefined;
  readonly backend: LabBackend;
  /** The number of nodes, or null for the target's default. */
  readonly nodes: number | null;
  /** The directory for the reports. */
  readonly results: string;
  /** Whether to enforce the target's time budgets, such as the longest allowed recovery, on real nodes. */
  readonly strictTiming?: boolean;
}

/** Runs one scenario. */
export interface RunCommand extends CommonRunOptions {
  readonly command: 'run';
  /** The name or the file of the scenario. Null selects the first scenario of the target's gate. */
  readonly scenario: string | null;
  /** How often the scenario's faults are injected. */
  readonly rounds: number;
  /** How long a random scenario injects faults. Null leaves the duration to the scenario. */
  readonly durationMs: number | null;
  /** The values of the scenario's variables, or undefined if the user has not passed `--var`. */
  readonly variables: Readonly<Record<string, string>> | undefined;
}

/** Runs the target's gate, which is the set of scenarios that every change must pass. */
export interface GateCommand extends CommonRunOptions, GateFlags {
  readonly command: 'gate';
  /** How many shards run side by side. By default, this depends on the machine's cores. */
  readonly jobs?: number | undefined;
  readonly scope: GateScope;
  readonly verbose?: boolean | undefined;
}

/** Injects random faults in search of a failure. */
export interface ExploreCommand extends ExploreOptions {
  readonly command: 'explore';
  /** The directory for the reports. */
  readonly results: string;
  /**
   * The Compose files from which the lab generates a target if the user has named none. If the list is empty too, the
   * lab uses the Compose project in the current directory.
   */
  readonly compose: readonly string[];
}

/** Records a run without faults, and then tries a fault at each point of it, such as each message or disk flush. */
export interface SweepCommand
  extends SweepOptions, Pick<CommonRunOptions, 'target' | 'nodes' | 'seed' | 'results'> {
  readonly command: 'sweep';
  /**
   * The Compose files from which the lab generates a target if the user has named none. If the list is empty too, the
   * lab uses the Compose project in the current directory.
   */
  readonly compose: readonly string[];
  /** What the clients of a generated target do: a module or a shell command. */
  readonly workload: ScaffoldChoices['workload'];
  /** The values of the target's variables. */
  readonly variables: Readonly<Record<string, string>>;
  /** The directory for the generated target and tests. */
  readonly outputDirectory: string;
}

/** Combines the results of the shards of a gate or a sweep. Only a gate needs `target` and `backend`. */
export interface MergeCommand extends Pick<CommonRunOptions, 'target' | 'backend'> {
  readonly command: 'merge';
  /** The directories of the shards, or directories that contain them. */
  readonly directories: readonly string[];
  /** The file to which the points that have passed are added. */
  readonly memory?: string | undefined;
  /** The directory for the merged reports. */
  readonly results: string;
}

/** Repeats a stored run with the same scenario and seed. */
export interface ReplayCommand {
  readonly command: 'replay';
  /** The name or the directory of the stored run. */
  readonly run: string;
  readonly target: CommonRunOptions['target'];
  /** The directory that holds the stored runs. */
  readonly results: string;
}

/** Searches for the fewest and shortest faults with which a failed run still fails. */
export interface ShrinkCommand {
  readonly command: 'shrink';
  /** The name or the directory of the failed run. */
  readonly run: string;
  readonly target: CommonRunOptions['target'];
  /** The directory that holds the stored runs. */
  readonly results: string;
  /** The maximum number of runs that the search may use. */
  readonly maxRuns: number;
}

/** Prints the recorded operations of a stored run in Jepsen's format. */
interface ExportCommand {
  readonly command: 'export';
  /** The name or the directory of the stored run. */
  readonly run: string;
  /** The name of the workload whose operations are printed. */
  readonly workload: string;
  /** The directory that holds the stored runs. */
  readonly results: string;
}

/** Packs the results of a run or a gate into a signed archive. */
interface PackCommand extends PackOptions {
  readonly command: 'pack';
}

/** Verifies an archive that the command `pack` has created. */
interface VerifyCommand extends VerifyOptions {
  readonly command: 'verify';
  readonly target: CommonRunOptions['target'];
}

/** Validates a target file without starting anything. */
interface TargetCheckCommand {
  readonly command: 'target-check';
  readonly target: string;
}

/** Prints the JSON Schema of target files or of scenario files. */
interface TargetSchemaCommand {
  readonly command: 'target-schema';
  readonly fileKind: 'target' | 'scenario';
}

/** Generates a target file and a first scenario for a Compose project. */
interface NewCommand extends ScaffoldChoices {
  readonly command: 'new';
  /** The Compose files of the project. */
  readonly compose: readonly string[];
  /** The directory for the generated files. */
  readonly out: string;
}

/** Lists the scenarios of a target. */
interface ListCommand {
  readonly command: 'list';
  readonly target: CommonRunOptions['target'];
}

/** Tests which faults this machine supports. */
interface DoctorCommand {
  readonly command: 'doctor';
  readonly target: CommonRunOptions['target'];
}

/** Removes what killed runs have left behind. */
interface CleanCommand {
  readonly command: 'clean';
  /** Whether to remove the resources of runs that may still be running, too. */
  readonly force: boolean;
}

/** Prints the help or the version. */
interface HelpCommand {
  readonly command: 'help';
  readonly text: string;
}
