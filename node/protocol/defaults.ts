/** The modules that a core needs, and the defaults of its options. Each option is documented in its module. */
import {
  DETECTOR_DEFAULTS,
  CONTACT_DEFAULTS,
  type DetectorOptions,
  type ContactOptions,
} from './contact/options.ts';
import type { NodeId } from './ids.ts';
import { MODE_DEFAULTS, type ModeOptions } from './mode/options.ts';
import { AHEAD_MAX_MS } from './state/options.ts';
import type { BodyReader } from './state/memory/bodies.ts';
import type { FindShared } from './state/memory/packed-records.ts';
import type { DiskQuota } from './state/quotas.ts';
import {
  GOSSIP_DEFAULTS,
  QUEUES_DEFAULTS,
  type GossipOptions,
  type QueuesOptions,
} from './gossip/options.ts';
import { MEMBERS_DEFAULTS, type MembershipOptions } from './members/options.ts';
import {
  ANSWER_DEFAULTS,
  SESSION_DEFAULTS,
  SYNC_DEFAULTS,
  type AnswerOptions,
  type SessionOptions,
  type SyncOptions,
} from './sync/options.ts';
import { UPKEEP_DEFAULTS, type UpkeepOptions } from './upkeep/options.ts';

/** The options of all modules, each documented in its own module. No two share a name. */
export interface Policy
  extends ContactOptions, GossipOptions, QueuesOptions, MembershipOptions, SyncOptions, UpkeepOptions {
  readonly answer: AnswerOptions;
  readonly session: SessionOptions;
}

export const POLICY_DEFAULTS: Policy = {
  ...CONTACT_DEFAULTS,
  ...GOSSIP_DEFAULTS,
  ...QUEUES_DEFAULTS,
  ...MEMBERS_DEFAULTS,
  ...SYNC_DEFAULTS,
  ...UPKEEP_DEFAULTS,
  answer: ANSWER_DEFAULTS,
  session: SESSION_DEFAULTS,
};

export interface CoreModules {
  readonly self: NodeId;
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  /** uniform in [0, 1) */
  readonly rng: () => number;
  /** Records that exist as objects already, where many cores share a process; see `RecordStore`. Default none. */
  readonly sharedRecords?: FindShared;
  /** Reads the bytes of large records from the store. Default none: all records are held in memory. */
  readonly bodies?: BodyReader;
  /** Says whether members' records fit on the disk. Default none: they all do. */
  readonly disk?: DiskQuota;
}

/** All that tunes a core. The node derives it from its settings in app/core-options.ts. */
export interface CoreOptions {
  readonly policy: Policy;
  readonly detector: DetectorOptions;
  readonly mode: ModeOptions;
  /** See `AHEAD_MAX_MS`. */
  readonly aheadMaxMs: number;
  /** What the records may take in memory, in bytes. Default: no limit. */
  readonly stateBytesMax?: number;
  /** What the records may take in the store, in bytes. Default: no limit. */
  readonly storeBytesMax?: number;
}

/** What the store kept besides the records. */
export interface Kept {
  readonly sequence: number;
  readonly wallMs: number;
  readonly counter: number;
  readonly metadata: Uint8Array | null;
}

export const CORE_DEFAULTS: CoreOptions = {
  policy: POLICY_DEFAULTS,
  detector: DETECTOR_DEFAULTS,
  mode: MODE_DEFAULTS,
  aheadMaxMs: AHEAD_MAX_MS,
};
