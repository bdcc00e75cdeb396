/**
 * Has the signatures of a message's records verified, in batches, so that a large message does not delay heartbeats.
 * Records that this node has already are not verified again.
 */
import type { Verifier } from '../ports.ts';
import type { LatticeEvent, LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { StateView } from '../protocol/read-view.ts';
import { trustStored, type SignedRecord, type VerifiedRecord } from '../protocol/state/record.ts';
import type { Driver } from './driver.ts';
import { future, type Task } from './fair-scheduler.ts';

/** What verification needs. */
export interface VerificationModules {
  readonly driver: Pick<Driver, 'backlogBytes' | 'failure'>;
  readonly core: { readonly state: Pick<StateView, 'record'> };
  readonly verifier: Verifier;
  readonly emit: (event: LatticeEvent) => void;
}

/** The sizes in which a message is verified and merged. */
export interface VerificationOptions {
  /** Signatures that go to the verifier at once. Default 64: 4 ms, in its thread or in place. */
  readonly batchSignatures: number;
  /** Batches of one message that the verifier has at a time. Default 8: its threads stay busy during a merge. */
  readonly batchesAhead: number;
  /**
   * Records of a page that are merged at once. Default 1024: 20 ms. Fewer mean more flushes, each of which computes a
   * root.
   */
  readonly partRecords: number;
  /**
   * The same for what a member sends unasked. Default 128: 5 ms, and 40 when the code is not optimised yet or the
   * records contradict each other. Honest batches are rarely longer.
   */
  readonly unaskedPartRecords: number;
  /**
   * While more bytes than this wait for the next flush, unsolicited records are refused; anti-entropy brings them
   * later. Requested ones need no limit, because the next request waits for the disk. Default 16 MiB, a guess.
   * Flushing a backlog takes four times its size in memory.
   */
  readonly backlogBytesMax: number;
}

export const VERIFICATION_DEFAULTS: VerificationOptions = {
  batchSignatures: 64,
  batchesAhead: 8,
  partRecords: 1_024,
  unaskedPartRecords: 128,
  backlogBytesMax: 16_777_216,
};

interface Received {
  readonly lung: LungName;
  readonly peer: NodeId;
  /** whether this node asked for the records */
  readonly isRequested: boolean;
  readonly records: readonly SignedRecord[];
}

/** Turns signed records into verified ones, and reports forgeries. */
export class Verification {
  readonly #modules: VerificationModules;
  readonly #options: VerificationOptions;

  constructor(modules: VerificationModules, options: VerificationOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /**
   * Passes the genuine records on in the order of the message: acknowledgements and answers depend on it. While the
   * store refuses writes, nothing new is accepted: it would only fill the memory.
   *
   * @param part receives verified records before the rest is verified; merging a whole page at once would delay
   *   heartbeats
   * @returns the genuine records that `part` did not get; null: the whole message is refused
   */
  *verify(
    { lung, peer, isRequested, records }: Received,
    part?: (records: readonly VerifiedRecord[]) => void,
  ): Task<readonly VerifiedRecord[] | null> {
    if (records.length === 0) return [];
    const { driver, emit } = this.#modules;
    const { batchesAhead, backlogBytesMax, partRecords, unaskedPartRecords } = this.#options;
    if (driver.failure !== null) return null;
    if (!isRequested && driver.backlogBytes > backlogBytesMax) {
      emit({ type: 'refused', peer, lung, what: 'message', reason: 'disk_behind' });
      return null;
    }
    const recordsMax = isRequested ? partRecords : unaskedPartRecords;
    const started: Task<readonly (VerifiedRecord | null)[]>[] = [];
    let genuine: VerifiedRecord[] = [];
    for (let from = 0; ;) {
      while (from < records.length && started.length < batchesAhead) {
        const to = this.#endOfBatch(records, from, recordsMax);
        started.push(this.#start(records.slice(from, to)));
        from = to;
        yield;
      }
      const oldest = started.shift();
      if (oldest === undefined) return genuine;
      if (part !== undefined && genuine.length >= recordsMax) {
        part(genuine);
        genuine = [];
        yield;
      }
      for (const verdict of yield* oldest) {
        if (verdict !== null) genuine.push(verdict);
        else emit({ type: 'refused', peer, lung, what: 'record', reason: 'bad_signature' });
      }
    }
  }

  /** Records of one commit share a signature. @returns where the next batch begins */
  #endOfBatch(records: readonly SignedRecord[], from: number, recordsMax: number): number {
    const end = Math.min(records.length, from + recordsMax);
    let signatures = 0;
    let last: SignedRecord['signed'];
    for (let at = from; at < end; at += 1) {
      const signed = records[at]?.signed;
      if (signed === undefined || signed !== last) signatures += 1;
      if (signatures > this.#options.batchSignatures) return at;
      last = signed;
    }
    return end;
  }

  /** Hands the unknown records of a batch to the verifier. @returns a verdict for each record; null: forged */
  #start(records: readonly SignedRecord[]): Task<readonly (VerifiedRecord | null)[]> {
    /** the signature of the last unknown record. It must be verified anyway, and adjacent records may share it */
    let needed: SignedRecord['signed'];
    const known = records.map((record) => {
      const found = record.signed !== undefined && record.signed === needed ? null : this.#known(record);
      if (found === null) needed = record.signed;
      return found;
    });
    const unknown = records.filter((_record, at) => known[at] === null);
    return future((done) => {
      if (unknown.length === 0) return done(known);
      this.#modules.verifier.verify(unknown, (verdicts) => {
        const next = verdicts.values();
        done(known.map((found) => found ?? next.next().value ?? null));
      });
    });
  }

  /**
   * A record in the local state was verified when it arrived. Another one with its id is the same fact, whatever its
   * signature.
   */
  #known({ id }: SignedRecord): VerifiedRecord | null {
    const known = this.#modules.core.state.record(id);
    return known === null ? null : trustStored(known);
  }
}
