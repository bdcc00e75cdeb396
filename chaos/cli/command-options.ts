/** What the commands of the lab are given, once cli.ts has checked the command line. */
import type { ExploreOptions } from '../explore/command.ts';
import type { SweepOptions } from '../api/types.ts';
import type { LabBackend } from '../core/cluster.ts';
import type { GateChoices, SeedChoice } from '../core/run/gate.ts';
import type { GateScope } from '../core/run/results.ts';
import type { PackOptions, VerifyOptions } from '../pack/commands.ts';
import type { ScaffoldChoices } from '../compose/scaffold.ts';

export type Command =
  | RunCommand
  | GateCommand
  | ExploreCommand
  | SweepCommand
  | ReplayCommand
  | ShrinkCommand
  | { readonly command: 'export'; readonly run: string; readonly workload: string; readonly results: string }
  | ({ readonly command: 'pack' } & PackOptions)
  | { readonly command: 'target-check'; readonly target: string }
  | { readonly command: 'target-schema'; readonly of: 'target' | 'scenario' }
  | ({ readonly command: 'new'; readonly compose: readonly string[]; readonly out: string } & ScaffoldChoices)
  | ({ readonly command: 'verify'; readonly target: Choices['target'] } & VerifyOptions)
  | { readonly command: 'list'; readonly target: Choices['target'] }
  | { readonly command: 'doctor'; readonly target: Choices['target'] }
  | { readonly command: 'clean'; readonly force: boolean }
  /** the help or the version */
  | { readonly command: 'help'; readonly text: string };

/** What `run`, `gate` and `explore` share. */
export interface Choices extends SeedChoice {
  /** the file that --target names, or else that of --default-target */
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
  readonly variables: Readonly<Record<string, string>> | undefined;
}

export interface GateCommand extends Choices, GateChoices {
  readonly command: 'gate';
  readonly scope: GateScope;
  readonly verbose?: boolean | undefined;
}

export interface ExploreCommand extends ExploreOptions {
  readonly command: 'explore';
  readonly results: string;
  /** With neither these nor a target, the lab explores the compose project of this directory. */
  readonly compose: readonly string[];
}

export interface SweepCommand extends SweepOptions, Pick<Choices, 'target' | 'nodes' | 'seed' | 'results'> {
  readonly command: 'sweep';
  /** Without a target: for one that it drafts. None: the project of this directory. */
  readonly compose: readonly string[];
  readonly workload: ScaffoldChoices['workload'];
  readonly variables: Readonly<Record<string, string>>;
  readonly out: string;
}

export interface ReplayCommand {
  readonly command: 'replay';
  readonly run: string;
  readonly target: Choices['target'];
  readonly results: string;
}

export interface ShrinkCommand {
  readonly command: 'shrink';
  readonly run: string;
  readonly target: Choices['target'];
  readonly results: string;
  /** maximum number of runs */
  readonly runs: number;
}
