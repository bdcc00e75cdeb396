/**
 * A run as plain data: what cluster, over what links, and what happens to it when. A seed draws one (draw.ts); it can
 * be printed, saved, replayed and shrunk. Times are virtual ms; a step's `at` counts from the start of the world.
 *
 * Each fault includes its duration. Removing the step also removes the fault's end, and shortening it changes one
 * number.
 */
import type { LungName } from '../node/protocol/events.ts';
import type { Paths } from './faults.ts';
import type { Quality } from './world.ts';

export interface Schedule {
  readonly version: 1;
  readonly seed: number;
  readonly options: ScheduleOptions;
  /** by time */
  readonly steps: readonly Step[];
}

export interface ScheduleOptions {
  readonly nodes: number;
  /** how long the safety phase takes, in ms, the start included: faults end with it at the latest */
  readonly faultsMs: number;
  /** time limit for the healed core, and then for the whole cluster, to converge, in ms */
  readonly budgetMs: number;
  readonly quality: Readonly<Record<LungName, Quality>>;
  /** links per host; null: every two hosts are linked */
  readonly degree: number | null;
  /** every message as its real bytes, decoded and verified at the other end */
  readonly wire: boolean;
  /** by host: a disk sync in ms, the drift of its clock in millionths, how far the clock is off in ms */
  readonly hosts: readonly {
    readonly flushMs: number;
    readonly driftPpm: number;
    readonly offsetMs: number;
  }[];
  /** options of the core that this run changes */
  readonly overrides: Overrides;
  /** the hosts that are healed first, and must converge while the others stay away */
  readonly core: readonly number[];
  /** how the others stay away */
  readonly others: 'cut' | 'dead';
  /** how many of the last hosts are revoked in the end, one after the other; default none */
  readonly revocations?: number;
}

export interface Overrides {
  readonly beatMs?: number;
  readonly tickMs?: number;
  readonly forgetMs?: number;
  readonly graceMs?: number;
  readonly collectAfterMs?: number;
  /** whether members admit each other, as nodes do; else whoever is met counts */
  readonly admission?: 'key' | 'open';
  /** larger clusters keep bounded views */
  readonly fullMeshMax?: number;
}

/** How many members a write waits for, and for how long. */
export interface Wait {
  readonly need: number | 'majority' | 'all';
  readonly timeoutMs: number;
}

/** A key has at most 512 bytes, and the numbers that make it unique need the rest. */
export const KEY_TEXT_BYTES_MAX = 490;

/** What a write step writes. Without these fields, a step has a plain key and a plain value that never expires. */
export interface WriteValues {
  /** Any Unicode text. The keys of the step begin with it. */
  readonly keyText?: string;
  /** The JSON text of a number that is a part of each value. */
  readonly numberText?: string;
  readonly ttlMs?: number;
}

/** A step keeps its `id` when other steps are removed. */
export type Step = { readonly id: number; readonly at: number } &
  /** `count` unique facts, one every `gapMs`; with 0, in one batch */
  (
    | (WriteValues & {
        readonly do: 'facts';
        readonly host: number;
        readonly count: number;
        readonly gapMs: number;
        readonly bytes: number;
        readonly wait: Wait | null;
      })
    /** each of the hosts writes the same key in the same moment */
    | (WriteValues & { readonly do: 'share'; readonly hosts: readonly number[]; readonly key: number })
    /** deletes the first fact of that step, if this host knows it */
    | { readonly do: 'delete'; readonly host: number; readonly fact: number }
    | { readonly do: 'cut'; readonly forMs: number; readonly paths: Paths }
    | { readonly do: 'delay'; readonly forMs: number; readonly paths: Paths; readonly byMs: number }
    /** `backup`: the step whose backup it comes back with; null: with its own disk */
    | {
        readonly do: 'kill';
        readonly forMs: number;
        readonly host: number;
        readonly keepsSyncing: boolean;
        readonly backup: number | null;
      }
    | { readonly do: 'backup'; readonly host: number }
    /** the disk has room for only so many more records of other members */
    | { readonly do: 'full'; readonly forMs: number; readonly host: number; readonly room: number }
    | { readonly do: 'stall'; readonly forMs: number; readonly host: number }
    | { readonly do: 'clock'; readonly forMs: number; readonly host: number; readonly byMs: number }
    | { readonly do: 'force'; readonly forMs: number; readonly host: number; readonly mode: 'P2P' | 'HTTP' }
    /** a forged record arrives as gossip */
    | { readonly do: 'forge'; readonly host: number; readonly how: Forgery }
    /** an impostor answers HTTP pushes to this host, and claims that the records are on the host's disk */
    | { readonly do: 'impersonate'; readonly forMs: number; readonly host: number; readonly how: Lie }
    /** this host signs another record under the dot of its newest one, and `to` hears of it */
    | { readonly do: 'equivocate'; readonly host: number; readonly to: number }
    /**
     * the other lung is cut everywhere; after a while a fresh write must still reach every host
     * `deaf`: a host that can ask over HTTP and cannot be asked, as behind a firewall; null: there is none
     */
    | {
        readonly do: 'one-lung';
        readonly forMs: number;
        readonly lung: LungName;
        readonly host: number;
        readonly deaf: number | null;
        /** the host writes at this rate for a second, and each write has the lung's budget; default: one write */
        readonly perSecond?: number;
      }
  );

export const FORGERIES = ['signature', 'value', 'author', 'cut-short', 'path', 'chain', 'count'] as const;
export type Forgery = (typeof FORGERIES)[number];

/** An acknowledgement that the liar signed, or an earlier one of the host itself. */
export const LIES = ['forged', 'stale'] as const;
export type Lie = (typeof LIES)[number];

/** One human-readable line for a step. */
export function describeStep(step: Step): string {
  const { id, at, do: name, ...rest } = step;
  const facts = Object.entries(rest)
    .map(([key, value]) => {
      const needsQuotes = typeof value === 'object' || key === 'keyText';
      return `${key}=${needsQuotes ? JSON.stringify(value) : String(value)}`;
    })
    .join(' ');
  return `${String(Math.round(at)).padStart(7)} ms  #${id} ${name} ${facts}`;
}

/** The time at which a step ends. */
export function endOf(step: Step): number {
  switch (step.do) {
    case 'facts':
      return step.at + step.count * step.gapMs;
    case 'cut':
    case 'delay':
    case 'kill':
    case 'full':
    case 'stall':
    case 'clock':
    case 'force':
    case 'impersonate':
    case 'one-lung':
      return step.at + step.forMs;
    case 'share':
    case 'delete':
    case 'backup':
    case 'forge':
    case 'equivocate':
      return step.at;
  }
}
