/** What a replica needs, and its limits. */
import type { NodeId } from '../ids.ts';
import { AHEAD_MAX_MS } from './options.ts';
import type { Bodies } from './memory/bodies.ts';
import type { AtHand } from './memory/packed-records.ts';
import type { QuotaOptions } from './quotas.ts';
import { SKETCH_DEFAULTS, type SketchOptions } from './sketch/sketch.ts';

export interface ReplicaModules {
  readonly self: NodeId;
  /** Whether no member has a write of ours that we have forgotten. Default: unknown, so false. */
  readonly knowsOwnPast?: () => boolean;
  /** Ed25519 of `self` */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  /** specific to the cluster, at least 16 bytes; see `Sketch` */
  readonly sketchSalt: Uint8Array;
  /** Records that already exist as objects, where many replicas share a process. Default none. */
  readonly atHand?: AtHand;
  /** The bodies of large records. By default all records are held in memory. */
  readonly bodies?: Bodies;
  /** See `Graves`. */
  readonly gravesMax?: number;
}

export interface ReplicaOptions extends QuotaOptions {
  /** See `AHEAD_MAX_MS`. */
  readonly aheadMaxMs: number;
  readonly sketch: SketchOptions;
}

export const REPLICA_DEFAULTS: ReplicaOptions = { aheadMaxMs: AHEAD_MAX_MS, sketch: SKETCH_DEFAULTS };
