/** What the commands of the lab are given, once cli.ts has checked the command line. */
import type { AdversariesOptions } from './adversaries/command.ts';
import type { Backend, LabBackend } from './kernel/cluster.ts';
import type { GateChoices } from './runner/gate.ts';

export type Command =
  | RunCommand
  | GateCommand
  | ReplayCommand
  | ShrinkCommand
  | MutantsCommand
  | ({ readonly command: 'adversaries' } & AdversariesOptions)
  | { readonly command: 'compare'; readonly runs: readonly string[]; readonly results: string }
  | PackCommand
  | CountersignCommand
  | TargetCommand
  | { readonly command: 'target-check'; readonly target: string }
  | { readonly command: 'target-schema'; readonly of: 'target' | 'experiment' }
  | { readonly command: 'new'; readonly compose: string | null; readonly out: string }
  | { readonly command: 'peers'; readonly out: string; readonly seed: number; readonly results: string }
  | VerifyCommand
  | { readonly command: 'list' | 'doctor' }
  | { readonly command: 'clean'; readonly force: boolean }
  /** the help or the version */
  | { readonly command: 'help'; readonly text: string };

export interface RunCommand {
  readonly command: 'run';
  readonly scenario: string;
  readonly backend: LabBackend;
  readonly nodes: number;
  readonly rounds: number;
  /** null: as long as the scenario needs */
  readonly durationMs: number | null;
  /** the image that `rolling-upgrade` starts with */
  readonly from: string | undefined;
  readonly seed: number;
  /** absent: the seed is random, and a scenario's own seed replaces it */
  readonly isSeedGiven?: boolean;
  readonly results: string;
  /** print what would be done, and do nothing */
  readonly plan: boolean;
  readonly strictTiming?: boolean;
}

export interface GateCommand extends GateChoices {
  readonly command: 'gate';
  readonly backend: LabBackend;
  readonly nodes: number;
  readonly seed: number;
  readonly results: string;
  readonly plan: boolean;
  readonly quick: boolean;
  readonly strictTiming?: boolean;
}

export interface ReplayCommand {
  readonly command: 'replay';
  readonly run: string;
  /** the file of the target; null for the run of a scenario */
  readonly target: string | null;
  readonly results: string;
  readonly plan: boolean;
}

export interface ShrinkCommand {
  readonly command: 'shrink';
  readonly run: string;
  /** the file of the target; null for the run of a scenario */
  readonly target: string | null;
  readonly results: string;
  /** maximum number of runs */
  readonly runs: number;
}

export interface MutantsCommand {
  readonly command: 'mutants';
  /** part of a mutant's name; null: all */
  readonly only: string | null;
  readonly scenario: string | null;
  /** If there are any of these, they replace our own mutants. */
  readonly patches: readonly string[];
  readonly checkouts: readonly string[];
  readonly backend: Backend;
  readonly hasControls: boolean;
  readonly nodes: number;
  readonly seed: number;
  readonly results: string;
}

export interface PackCommand {
  readonly command: 'pack';
  readonly run: string;
  readonly results: string;
  readonly key: string;
  /** null: beside the run's directory */
  readonly out: string | null;
  /** the time stamp authority; null: none */
  readonly tsa: { readonly url: string; readonly certificate: string } | null;
}

export interface VerifyCommand {
  readonly command: 'verify';
  readonly pack: string;
  readonly trust: string | null;
  readonly tsaCertificate: string | null;
  /** only a pack with all scenarios of our gate passes */
  readonly needsWholeGate: boolean;
}

export interface CountersignCommand {
  readonly command: 'countersign';
  readonly pack: string;
  readonly trust: string;
  readonly key: string;
}

/** `gate`, `run` or `mutants` with `--target`. */
export interface TargetCommand extends GateChoices {
  readonly command: 'target-gate' | 'target-run' | 'target-mutants';
  readonly target: string;
  /** its name in the target's gate, or its file; null: none was named */
  readonly experiment: string | null;
  /** null: as the target says */
  readonly nodes: number | null;
  readonly seed: number;
  /** false: the seed is random */
  readonly isSeedGiven: boolean;
  readonly results: string;
}
