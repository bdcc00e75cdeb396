/** The data of the API. Targets and steps have the same fields as in their files. */
import type { Duration } from './step-values.ts';

/** Names a plug-in for `use`. `plugin`: the URL of a module that exports `createSubject`; see `aethel-chaos/plugin`. */
export interface Plugin<Own = never> {
  readonly plugin: string;
  /** Never set. Its type declares the steps that the plug-in adds. */
  readonly steps?: Own;
}

/** Some fields of a node's status. */
export type Fields = Readonly<Record<string, string | number | boolean | null>>;

type DataClaim = 'no-lost-writes' | 'convergence' | 'no-stale-reads' | 'monotonic-reads' | 'linearizable';
type BankClaim = 'conservation' | 'linearizable-bank';

type ItemClaim = 'no-lost-items' | 'no-duplicates' | 'graceful-stop' | 'needed';
type TimeClaim = 'availability' | 'recovery' | 'all-processed' | 'calls-end' | 'latency' | 'latency-p99';

/** `false` withdraws a claim of the target. The name of a check of your own takes the time for which it is repeated. */
export type Claims = Readonly<
  Partial<Record<DataClaim | BankClaim | ItemClaim, boolean> & Record<TimeClaim, Duration | false>> & {
    'error-rate'?: `${number}%` | false;
    [check: string]: boolean | Duration | `${number}%` | undefined;
  }
>;

/** One question to one node. Set one of `http`, `tcp`, `connect` and `command`. Patterns are regular expressions. */
export interface Probe {
  /** a method and a path: `GET /health` */
  readonly http?: string;
  /** the text to send */
  readonly tcp?: string;
  /** only checks that the port is open */
  readonly connect?: true;
  readonly command?: readonly string[];
  /** a role; default: the clients' port */
  readonly port?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** the pattern that ends an answer over TCP */
  readonly until?: string;
  /** the pattern of a good answer */
  readonly ok?: string;
  /** `true`: with TLS and a checked certificate. `insecure`: any certificate */
  readonly tls?: boolean | 'insecure';
}

type WriteProbe = Probe & { readonly refused?: string };
type ValueProbe = Probe & { readonly value: string; readonly decode?: 'base64' };

export interface Service {
  readonly replicas?: number;
  /** by role */
  readonly ports?: Readonly<Record<string, number | `${number}/udp`>>;
  readonly ready?: Probe;
  /** the directory with its data */
  readonly disk?: string;
  /** the services that it dials; default: as its `depends_on` */
  readonly 'depends-on'?: readonly string[];
  readonly 'may-restart'?: boolean;
}

/** Paths are relative to the working directory. */
export interface TargetFields {
  readonly name?: string;
  readonly services?: Readonly<Record<string, Service>>;
  readonly clients?: { readonly port: string; readonly every?: Duration; readonly timeout?: Duration };
  readonly steady?: Probe;
  readonly adapter?: {
    readonly read: ValueProbe & { readonly missing: string };
    readonly write: WriteProbe;
    readonly cas?: WriteProbe & { readonly mismatch?: string };
    readonly list?: ValueProbe;
    readonly transfer?: WriteProbe;
    readonly balances?: Probe & { readonly value: string };
  };
  /** exports `workloads`, `checks`, `faults` or an `adapter`, which run in the lab's process */
  readonly module?: string;
  /** a workload: one client runs this line of the shell again and again, beside the first compose file */
  readonly command?: string;
  readonly leader?: Probe;
  readonly setup?: readonly Probe[];
  /** as compose's `--profile` */
  readonly profiles?: readonly string[];
  /** as compose's `--env-file` */
  readonly 'env-files'?: readonly string[];
  /** how long the nodes may take to get ready; default: 2m and the `start_period` of their health checks */
  readonly 'start-limit'?: Duration;
  readonly env?: Readonly<Record<string, string>>;
  readonly variables?: Readonly<Record<string, string | number | boolean>>;
  /** default with an adapter: no-lost-writes and convergence */
  readonly claims?: Claims;
}

export interface SweepOptions {
  /** no trial begins after this time; default: all are played */
  readonly duration?: Duration | undefined;
  /** default: all three */
  readonly only?: readonly ('message' | 'syscall' | 'service')[] | undefined;
  /** how often a finding is played again; default 5 */
  readonly repeats?: number | undefined;
  /** stop at the first finding */
  readonly failFast?: boolean | undefined;
  /** only the `index`th of `count` parts, from 1 */
  readonly shard?: { readonly index: number; readonly count: number } | undefined;
  /** the directory of an earlier sweep, whose trials are not played again */
  readonly resume?: string | undefined;
}

export interface SweepResult {
  /** `pass`: no finding, every trial was played, and at least half of them reached their point */
  readonly verdict: LabResult['verdict'];
  readonly findings: readonly {
    readonly checker: string;
    /** in words */
    readonly fault: string;
    readonly repeated: { readonly failed: number; readonly of: number };
    readonly foundAtMs: number;
  }[];
  /** the map, the findings and the count, as the command prints them */
  readonly lines: readonly string[];
  readonly directory: string;
}

/** How a run ended. */
export interface LabResult {
  readonly verdict: 'pass' | 'fail' | 'inconclusive' | 'unsupported' | 'error' | 'interrupted';
  /** why it is not a pass */
  readonly reasons: readonly string[];
  /** why no passed check counts: an unproven fault, a run that ended early, something left behind */
  readonly doubts: readonly string[];
  readonly checks: readonly CheckResult[];
  /** why calls failed, and what each node has logged since the first fault and never before; as lines */
  readonly diagnosis: readonly string[];
  readonly seed: number;
  /** the path of report.html. The history and the evidence lie beside it */
  readonly report: string;
}

export interface CheckResult {
  /** the name of the claim */
  readonly name: string;
  /** `unknown`: too little was seen */
  readonly verdict: 'pass' | 'fail' | 'unknown';
  readonly detail: string;
  /** the first few */
  readonly counterexamples: readonly string[];
}
