/**
 * Moves the records that a descent found on one side only: asks for the peer's and pushes ours, as many at a time as
 * the limits allow.
 *
 * The peer may answer that it had already replaced a record of ours (`covered`), by one that it lists or by a tombstone
 * that was collected. If the record still lives here when the session ends, the caller decides whether to drop it.
 */
import type { RecordId } from '../ids.ts';
import { ListBytes } from '../record-list.ts';
import { isWhole } from '../state/memory/bodies.ts';
import type { Replica } from '../state/replica.ts';
import { RECORD_LIMITS, type SignedRecord } from '../state/record.ts';
import { fitRecords } from './answer.ts';
import { NO_TRANSFER_LIMITS, type TransferLimits } from './transfer-limits.ts';
import { SHARED_LINE_MIN, type TransferOptions } from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';
import { needsSpace, PushRejections } from './push-rejections.ts';

/** The records that a session still has to fetch and to push. */
export class Transfers {
  readonly #options: TransferOptions;
  readonly #limits: TransferLimits;
  /** Sizes do not grow during a session: they would grow until a request fails, and the lists would be lost. */
  readonly #first: Pick<TransferLimits, 'pull' | 'push'>;
  #want: RecordId[] = [];
  #push: RecordId[] = [];
  readonly #rejections = new PushRejections();
  readonly #listed = new Set<RecordId>();
  /** what the transfer under way asks for; its reply removes that from the lists */
  #asking: {
    readonly want: number;
    readonly push: number;
    readonly records: readonly SignedRecord[];
  } | null = null;
  /** the last reply: how many wanted records it answered, and their bytes */
  #last = { answered: 0, bytes: 0 };
  /** a record was left out, or refused on either side */
  hasGaps = false;
  /** records that the peer listed but did not send: it has replaced them since, or cannot read them */
  readonly missed = new Set<RecordId>();
  /** the peer has a record that is refused here */
  hasRefused = false;
  /** live here, seen by the peer and replaced there */
  readonly absent: RecordId[] = [];
  pulled = 0;
  pushed = 0;

  constructor(options: TransferOptions, limits: TransferLimits) {
    this.#options = options;
    this.#limits = limits;
    this.#first = { pull: limits.pull, push: limits.push };
  }

  /** The peer lists a record that we do not have. */
  listTheirs(id: RecordId): void {
    if (this.#isNew(id)) this.#want.push(id);
  }

  /** The peer does not list a record that we have. */
  listOurs(id: RecordId): void {
    if (this.#isNew(id)) this.#push.push(id);
  }

  /** A transfer is under way. */
  get isAsking(): boolean {
    return this.#asking !== null;
  }

  get #isEmpty(): boolean {
    return this.#want.length + this.#push.length === 0;
  }

  /** @returns null when nothing is left to ask for or to send */
  next(replica: Replica): (SyncRequest & { type: 'transfer' }) | null {
    this.#dropArrived(replica);
    this.#dropUnwanted();
    if (this.#isEmpty) return null;
    const wantMax = Math.min(this.#options.wantMax, this.#fitting());
    const want = this.#want.slice(0, wantMax);
    const bytesMax = Math.min(this.#options.pushBytesMax, this.#limits.push, this.#first.push);
    const { taken: records, answered: push } = fitRecords(this.#toPush(replica), bytesMax);
    if (this.hasGaps && records.length === 0 && push === this.#push.length) this.#push = [];
    if (this.#isEmpty) return null;
    this.#asking = { want: want.length, push, records };
    return { type: 'transfer', root: replica.root(), want, records };
  }

  /** @returns what is wrong with the reply; null when nothing is */
  onReply(reply: SyncReply): string | null {
    const asking = this.#asking;
    this.#asking = null;
    if (asking === null || reply.type !== 'transferred') return 'wrong_reply_type';
    const { answered, records, covered } = reply;
    if (answered > asking.want || records.length > answered) return 'wrong_answered_count';
    if (asking.want > 0 && answered === 0) return 'no_progress';
    const coveredPositions = new Set(covered);
    const replaced = asking.records.filter((_record, position) => coveredPositions.has(position));
    if (replaced.length !== covered.length) return 'wrong_covered_position';

    for (const id of this.#want.splice(0, answered)) this.missed.add(id);
    for (const { id } of records) this.missed.delete(id);
    this.#push.splice(0, asking.push);
    const list = new ListBytes();
    this.#last = { answered, bytes: records.reduce((sum, record) => sum + list.add(record), 0) };
    this.pulled += records.length;
    this.pushed += asking.records.length - replaced.length;
    if (reply.refused > 0) this.hasGaps = true;
    // The reply does not say which records were refused.
    const values = asking.records.filter(needsSpace);
    if (reply.refused >= values.length) this.#rejections.record(values);
    for (const { id } of replaced) this.absent.push(id);
    return null;
  }

  /**
   * How many records fit into a reply. Their sizes are unknown, so if replies must be short, the first request assumes
   * the maximum size. The count then doubles while the replies have room, unless long messages were cut off.
   */
  #fitting(): number {
    const pull = Math.min(this.#limits.pull, this.#first.pull);
    if (pull >= NO_TRANSFER_LIMITS.pull) return Infinity;
    const { answered, bytes } = this.#last;
    const likely = pull < SHARED_LINE_MIN ? 0 : answered * Math.min(2, pull / bytes);
    return Math.floor(Math.max(1, pull / RECORD_LIMITS.valueBytesMax, likely));
  }

  /** Gossip or another session may have brought records since they were listed. */
  #dropArrived(replica: Replica): void {
    const { wantMax } = this.#options;
    this.#want = this.#want.filter((id, i) => i >= wantMax || replica.record(id, 'stub') === null);
  }

  /** Leaves records that would be refused here to another session. */
  #dropUnwanted(): void {
    const { isUnwanted } = this.#limits;
    if (!this.#want.some(isUnwanted)) return;
    this.#want = this.#want.filter((id) => !isUnwanted(id));
    this.hasRefused = true;
    this.hasGaps = true;
  }

  /** Reads one record at a time. Null stands for one that is gone, would not arrive, or would not be taken. */
  *#toPush(replica: Replica): Generator<SignedRecord | null, void, undefined> {
    for (const id of this.#push) {
      const stub = replica.record(id, 'stub');
      const wanted = stub === null || this.#rejections.excludes(stub) ? null : stub;
      const record = wanted === null || isWhole(wanted) ? wanted : replica.record(id);
      const isSent = record !== null && this.#limits.mayPush(record);
      if (stub !== null && !isSent) this.hasGaps = true;
      yield isSent ? record : null;
    }
  }

  #isNew(id: RecordId): boolean {
    if (this.#listed.has(id)) return false;
    this.#listed.add(id);
    return true;
  }
}
