/** What the commands of the lab are given, once cli.ts has checked the command line. */
import type { ExploreOptions } from '../explore/command.ts';
import type { LabBackend } from '../core/cluster.ts';
import type { GateChoices, SeedChoice } from '../core/run/gate.ts';
import type { ScaffoldChoices } from '../compose/scaffold.ts';

export type Command =
  | RunCommand
  | GateCommand
  | ({ readonly command: 'explore'; readonly results: string } & ExploreOptions)
  | ReplayCommand
  | ShrinkCommand
  | { readonly command: 'export'; readonly run: string; readonly workload: string; readonly results: string }
  | PackCommand
  | { readonly command: 'target-check'; readonly target: string }
  | { readonly command: 'target-schema'; readonly of: 'target' | 'experiment' }
  | ({ readonly command: 'new'; readonly compose: readonly string[]; readonly out: string } & ScaffoldChoices)
  | VerifyCommand
  | { readonly command: 'list' | 'doctor' }
  | { readonly command: 'clean'; readonly force: boolean }
  /** the help or the version */
  | { readonly command: 'help'; readonly text: string };

/** What `run`, `gate` and `explore` share. */
export interface Choices extends SeedChoice {
  /** the file of a target; absent: the lattice */
  readonly target?: string | undefined;
  readonly backend: LabBackend;
  /** null: the target's default */
  readonly nodes: number | null;
  readonly results: string;
  readonly strictTiming?: boolean;
}

export interface RunCommand extends Choices {
  readonly command: 'run';
  /** its name or its file; null: the first of the target's gate */
  readonly scenario: string | null;
  readonly rounds: number;
  /** null: as long as the scenario needs */
  readonly durationMs: number | null;
  /** the image that `rolling-upgrade` starts with */
  readonly from: string | undefined;
}

export interface GateCommand extends Choices, GateChoices {
  readonly command: 'gate';
  readonly quick: boolean;
}

export interface ReplayCommand {
  readonly command: 'replay';
  readonly run: string;
  /** the file of the target; null: the lattice */
  readonly target: string | null;
  readonly results: string;
}

export interface ShrinkCommand {
  readonly command: 'shrink';
  readonly run: string;
  /** the file of the target; null: the lattice */
  readonly target: string | null;
  readonly results: string;
  /** maximum number of runs */
  readonly runs: number;
}

export interface PackCommand {
  readonly command: 'pack';
  readonly run: string;
  readonly results: string;
  readonly key: string;
  /** null: beside the run's directory */
  readonly out: string | null;
}

export interface VerifyCommand {
  readonly command: 'verify';
  readonly pack: string;
  readonly trust: string | null;
  /** only a pack with all scenarios of our gate passes */
  readonly needsWholeGate: boolean;
}
