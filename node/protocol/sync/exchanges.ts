/**
 * Questions under way: what each is for, how much it carries, and how much the next one to the same member may carry.
 */
import type { LungName } from '../events.ts';
import type { NodeId, RecordId } from '../ids.ts';
import { listBytes } from '../record-list.ts';
import type { SignedRecord } from '../state/record.ts';
import type { StateView } from '../read-view.ts';
import type { Step } from '../step.ts';
import type { TransferLimits, Unwanted } from './transfer-limits.ts';
import { AdaptivePageSize, type Load, type SizeFailure } from './page-size.ts';
import { recordsOf, type SyncReply, type SyncRequest } from './messages.ts';
import type { Session } from './session.ts';

/**
 * What a question is for: anti-entropy, fresh records for a member that gossip misses, an acknowledgement for `w=`,
 * records whose bytes the store lost, or the certificates of a lost member list.
 */
export type Purpose =
  | { readonly kind: 'session'; readonly session: Session }
  | { readonly kind: 'push' }
  | { readonly kind: 'ack' }
  | { readonly kind: 'repair' }
  | { readonly kind: 'certificates' };

export type PendingExchange = Purpose & {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly sent: Load;
};

export interface ExchangesModules {
  readonly step: Step;
  readonly state: Pick<StateView, 'root'>;
  readonly unwanted: Unwanted;
  /** whether this member would take the record, going by its clock */
  readonly isTaken: (id: NodeId, record: SignedRecord) => boolean;
}

/** Numbers the outgoing requests, and matches answers and failures to them. */
export class Exchanges {
  readonly #modules: ExchangesModules;
  readonly #pageSizes = new Map<NodeId, Readonly<Record<LungName, AdaptivePageSize>>>();
  readonly #underWay = new Map<number, PendingExchange>();
  #next = 1;

  constructor(modules: ExchangesModules) {
    this.#modules = modules;
  }

  meet(id: NodeId): void {
    this.#pageSizes.set(id, { p2p: new AdaptivePageSize(), http: new AdaptivePageSize() });
  }

  forget(id: NodeId): void {
    this.#pageSizes.delete(id);
  }

  ask(peer: NodeId, lung: LungName, message: SyncRequest, purpose: Purpose): void {
    const exchange = this.#next++;
    this.#underWay.set(exchange, { ...purpose, peer, lung, sent: loadOf(message) });
    // mutation point: ask-peer
    this.#modules.step.output({ type: 'send-request', peer, lung, exchange, message });
  }

  /** Sends records in a transfer that requests none. */
  offer(peer: NodeId, lung: LungName, records: readonly SignedRecord[], kind: 'push' | 'ack'): void {
    const root = this.#modules.state.root();
    this.ask(peer, lung, { type: 'transfer', root, want: [], records }, { kind });
  }

  /** Asks for records whose bytes the store lost. */
  fetch(peer: NodeId, lung: LungName, want: readonly RecordId[]): void {
    const root = this.#modules.state.root();
    this.ask(peer, lung, { type: 'transfer', root, want, records: [] }, { kind: 'repair' });
  }

  get(exchange: number): PendingExchange | null {
    return this.#underWay.get(exchange) ?? null;
  }

  /** @returns what the question was for; null where nobody waits for the answer any more */
  answered(exchange: number, peer: NodeId, lung: LungName, reply: SyncReply): PendingExchange | null {
    const underWay = this.#remove(exchange);
    if (underWay !== null)
      this.#pageSizes.get(peer)?.[lung].passed(underWay.sent, loadOf(reply).bytes, this.#modules.step.now);
    return underWay;
  }

  /** @returns as `answered` */
  failed(exchange: number, peer: NodeId, lung: LungName, doubt: SizeFailure): PendingExchange | null {
    const underWay = this.#remove(exchange);
    if (underWay === null) return null;
    const { step } = this.#modules;
    const limited = this.#pageSizes.get(peer)?.[lung].failed(underWay.sent, doubt, step.now) ?? null;
    if (limited !== null) step.emit({ type: 'limited', peer, lung, ...limited });
    return underWay;
  }

  /** Stops waiting for the answers to this session's pending requests. */
  abandon(session: Session): void {
    for (const [exchange, purpose] of this.#underWay)
      if (purpose.kind === 'session' && purpose.session === session) this.#underWay.delete(exchange);
  }

  /** Stops waiting for this member's acknowledgement over this lung. @returns whether it was asked for one there */
  abandonAck(peer: NodeId, lung: LungName): boolean {
    for (const [exchange, one] of this.#underWay)
      if (one.kind === 'ack' && one.peer === peer && one.lung === lung)
        return this.#underWay.delete(exchange);
    return false;
  }

  /** The lung was dead and is back: earlier failures say nothing about sizes. */
  renew(id: NodeId, lung: LungName): void {
    this.#pageSizes.get(id)?.[lung].renew();
  }

  /** What may go to this member in one exchange, evaluated on each access. */
  limitsFor(id: NodeId, lung: LungName): TransferLimits {
    const load = this.#pageSizes.get(id)?.[lung] ?? new AdaptivePageSize();
    const { unwanted, isTaken } = this.#modules;
    return {
      get pull() {
        return load.pull;
      },
      get push() {
        return load.push;
      },
      get unwanted() {
        return unwanted.dots;
      },
      mayPush: (record) => load.mayCarry(listBytes([record])) && isTaken(id, record),
      isUnwanted: (record) => unwanted.has(record),
    };
  }

  #remove(exchange: number): PendingExchange | null {
    const underWay = this.#underWay.get(exchange) ?? null;
    this.#underWay.delete(exchange);
    return underWay;
  }
}

function loadOf(message: SyncRequest | SyncReply): Load {
  const records = recordsOf(message);
  return { records: records.length, bytes: listBytes(records) };
}
