/**
 * Has the signatures of members' records verified, in slices, so that a large message does not delay heartbeats. What
 * is known already is not verified again.
 */
import type { Verifier } from '../ports.ts';
import type { LatticeEvent, LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { StateView } from '../protocol/read-view.ts';
import { trustStored, type SignedRecord, type VerifiedRecord } from '../protocol/state/record.ts';
import type { Driver } from './driver.ts';
import type { Turns } from './turns.ts';

export interface VerificationModules {
  readonly driver: Pick<Driver, 'backlogBytes' | 'failure'>;
  readonly core: { readonly state: Pick<StateView, 'record'> };
  readonly verifier: Verifier;
  readonly turns: Pick<Turns, 'charge' | 'spend'>;
  readonly emit: (event: LatticeEvent) => void;
}

export interface VerificationOptions {
  /** Signatures that go to the verifier at once. Default 64: 0.2 ms here, and 4 ms in its thread. */
  readonly sliceSignatures: number;
  /**
   * Records of a page that are merged at once. Default 1024: 20 ms. Fewer mean more commits, each of which computes a
   * root.
   */
  readonly partRecords: number;
  /**
   * The same for what a member sends unasked. Default 128: 5 ms, and 40 when the code is not optimised yet or the
   * records contradict each other. Honest batches are rarely longer.
   */
  readonly unaskedPartRecords: number;
  /**
   * Records that may wait for verification. Default 50000, two pages of the smallest records. When more wait, gossip is
   * dropped, since anti-entropy brings its records later, and questions are refused.
   */
  readonly waitingMax: number;
  /** Bytes of the records that may wait. Default 32 MiB. */
  readonly waitingBytesMax: number;
  /**
   * While more bytes than this wait for the next commit, unsolicited records are refused in the same way. Requested
   * ones need no limit, because the next request waits for the disk. Default 16 MiB, a guess. Committing a backlog
   * takes four times its size in memory.
   */
  readonly backlogBytesMax: number;
  /** What the sender is charged for an unsolicited signature, in ms of processor time. Default 0.07, measured. */
  readonly signatureMs: number;
}

export const VERIFICATION_DEFAULTS: VerificationOptions = {
  sliceSignatures: 64,
  partRecords: 1_024,
  unaskedPartRecords: 128,
  waitingMax: 50_000,
  waitingBytesMax: 33_554_432,
  backlogBytesMax: 16_777_216,
  signatureMs: 0.07,
};

interface Received {
  readonly lung: LungName;
  readonly peer: NodeId;
  /** who is charged; null: this node requested the records */
  readonly payer: NodeId | null;
  readonly records: readonly SignedRecord[];
}

interface Unknown {
  readonly position: number;
  readonly record: SignedRecord;
}

export class Verification {
  readonly #modules: VerificationModules;
  readonly #options: VerificationOptions;
  #waiting = 0;
  #waitingBytes = 0;

  constructor(modules: VerificationModules, options: VerificationOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /**
   * Passes the genuine records on in the order of the message: acknowledgements and answers depend on it. While the
   * store refuses commits, nothing new is accepted: it would only fill the memory.
   *
   * @param part receives verified records before the rest is verified; merging a whole page at once would delay
   *   heartbeats
   */
  verify(
    { lung, peer, payer, records }: Received,
    done: (records: readonly VerifiedRecord[] | null) => void,
    part?: (records: readonly VerifiedRecord[]) => void,
  ): void {
    if (records.length === 0) return done([]);
    const { driver, turns, emit, verifier } = this.#modules;
    if (driver.failure !== null) return done(null);
    const bytes = records.reduce((sum, record) => sum + record.bytes.length, 0);
    const reason = this.#refusal(payer, records.length, bytes);
    if (reason !== null) {
      emit({ type: 'refused', peer, lung, what: 'message', reason });
      return done(null);
    }
    if (payer !== null) turns.charge(payer, signaturesIn(records) * this.#options.signatureMs);
    const partRecords = payer === null ? this.#options.partRecords : this.#options.unaskedPartRecords;
    /** undefined: not judged yet; null: forged */
    const verdicts = Array.from(records, (): VerifiedRecord | null | undefined => undefined);
    /** all records before this position are judged, and all before `released` were passed on */
    let ready = 0;
    let released = 0;
    const release = (): readonly VerifiedRecord[] => {
      const sound = verdicts.slice(released, ready).filter((one) => one !== null && one !== undefined);
      released = ready;
      return sound;
    };
    const judge = (position: number, verdict: VerifiedRecord | null): void => {
      verdicts[position] = verdict;
      if (verdict === null) emit({ type: 'refused', peer, lung, what: 'record', reason: 'bad_signature' });
    };
    const judged = (count: number): void => {
      if (count === 0) return;
      this.#waiting -= count;
      while (verdicts[ready] !== undefined) ready += 1;
      if (ready === records.length) {
        this.#waitingBytes -= bytes;
        done(release());
      } else if (ready - released >= partRecords) part?.(release());
    };
    this.#waiting += records.length;
    this.#waitingBytes += bytes;
    const slice = (from: number): void => {
      const to = this.#endOfSlice(records, from, partRecords);
      if (to < records.length) setImmediate(slice, to);
      const search = (): readonly Unknown[] => this.#unknown(records, from, to, judge);
      const unknown = payer === null ? search() : turns.spend(payer, search);
      judged(to - from - unknown.length);
      if (unknown.length === 0) return;
      verifier.verify(
        unknown.map(({ record }) => record),
        (found) => {
          for (const [at, { position }] of unknown.entries()) judge(position, found[at] ?? null);
          judged(unknown.length);
        },
      );
    };
    slice(0);
  }

  /** @returns why there is no room for these records now; null: there is */
  #refusal(payer: NodeId | null, count: number, bytes: number): string | null {
    const { waitingMax, waitingBytesMax, backlogBytesMax } = this.#options;
    if (payer !== null && this.#modules.driver.backlogBytes > backlogBytesMax) return 'disk_behind';
    const isFull = this.#waiting + count > waitingMax || this.#waitingBytes + bytes > waitingBytesMax;
    return isFull ? 'too_many_records_waiting' : null;
  }

  /** @param judge called for those that are known @returns the others, which must be verified */
  #unknown(
    records: readonly SignedRecord[],
    from: number,
    to: number,
    judge: (position: number, verdict: VerifiedRecord) => void,
  ): readonly Unknown[] {
    const unknown: Unknown[] = [];
    /** the signature of the last unknown record. It must be verified anyway, and adjacent records may share it */
    let needed: SignedRecord['signed'];
    for (const [at, record] of records.slice(from, to).entries()) {
      const isNeeded = record.signed !== undefined && record.signed === needed;
      const known = isNeeded ? null : this.#known(record);
      if (known === null) {
        unknown.push({ position: from + at, record });
        needed = record.signed;
      } else judge(from + at, known);
    }
    return unknown;
  }

  /** Records of one commit share a signature. @returns where the next slice begins */
  #endOfSlice(records: readonly SignedRecord[], from: number, partRecords: number): number {
    const { sliceSignatures } = this.#options;
    const end = Math.min(records.length, from + partRecords);
    let signatures = 0;
    let last: SignedRecord['signed'];
    for (let at = from; at < end; at += 1) {
      const signed = records[at]?.signed;
      if (signed === undefined || signed !== last) signatures += 1;
      if (signatures > sliceSignatures) return at;
      last = signed;
    }
    return end;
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

/** Adjacent records of one commit share a signature. */
function signaturesIn(records: readonly SignedRecord[]): number {
  let count = 0;
  let last: SignedRecord['signed'];
  for (const { signed } of records) {
    if (signed === undefined || signed !== last) count += 1;
    last = signed;
  }
  return count;
}
