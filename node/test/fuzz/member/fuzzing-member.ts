/**
 * Makes a node send every lie of every queue. A response can be false only if somebody requests it, so the member also
 * claims a state that makes the others go through all steps of anti-entropy, again and again.
 */
import { appendFileSync, renameSync, writeFileSync } from 'node:fs';
import { hash } from 'node:crypto';
import type { Core } from '../../../protocol/core.ts';
import type { LungName } from '../../../protocol/events.ts';
import type { NodeId, RecordId } from '../../../protocol/ids.ts';
import type { Effect, Input } from '../../../protocol/inputs-effects.ts';
import { RECORD_LIMITS } from '../../../protocol/state/record.ts';
import type { Signer } from '../../../protocol/state/signature.ts';
import type { SubtreeDifference, SyncRequest } from '../../../protocol/sync/messages.ts';
import { MessageFalsifier, type FalsifiableResponse } from '../../../../sim/message-falsifier.ts';
import { NONEXISTENT_ROOT } from '../../../../sim/lies/false-claims.ts';
import { pick, createSeededRng, type Rng } from '../../../../sim/rng.ts';
import type { LieContext } from './boundary-values.ts';
import { LieQueue, type LieOptions } from './lie-queue.ts';
import { getMessageTypeNames, MESSAGE_TYPES, STATEMENTS, SYNC_REQUESTS } from './messages.ts';
import { RecordForger } from './record-forger.ts';

export interface FuzzOrder extends LieOptions {
  readonly victim: NodeId;
  readonly lung: LungName;
  /** The member appends the name of each lie to this file before it sends the lie. */
  readonly liesFile: string;
  /** The member keeps its `FuzzProgress` in this file. */
  readonly progressFile: string;
}

export interface FuzzProgress {
  /** the types of message with lies that were not sent yet */
  readonly pendingTypes: readonly string[];
  readonly untestedFields: readonly string[];
}

/** The core numbers its own exchanges from 1. */
const FIRST_EXCHANGE = 2 ** 30;
const UNKNOWN_ID = hash('sha256', 'no record', 'hex') as RecordId;

export class FuzzingMember {
  readonly #core: Core;
  readonly #self: NodeId;
  readonly #order: FuzzOrder;
  readonly #forger: RecordForger;
  readonly #rng: Rng;
  readonly #queues = new Map<string, LieQueue>();
  readonly #pendingTypes: Set<string>;
  #nextExchange = FIRST_EXCHANGE;
  /** Exchanges that the core did not begin, and that have no response yet. */
  readonly #openExchanges = new Set<number>();

  constructor(core: Core, identity: Signer, order: FuzzOrder) {
    this.#core = core;
    this.#self = identity.id;
    this.#order = order;
    this.#forger = new RecordForger(identity);
    this.#rng = createSeededRng(order.seed);
    this.#pendingTypes = new Set(getMessageTypeNames(order.lung));
    this.#writeProgress();

    const liar = new MessageFalsifier({
      falsifyBeacon: (truth, to) => (to === order.victim ? { ...truth, root: NONEXISTENT_ROOT } : truth),
      falsifyResponse: (truth, request, to) =>
        to === order.victim ? this.#prolongSession(truth, request) : truth,
    });
    const step = core.step.bind(core);
    core.step = (input, now) => {
      if (input.type === 'request-received') liar.rememberRequest(input);
      const effects = step(input, now).flatMap((effect) => this.#addVariants(liar.falsifyEffect(effect)));
      return [...effects, ...this.#createUnsolicited(input)];
    };
  }

  /** Returns the message to send in place of the true one. */
  filter(typeName: string, truth: unknown): unknown {
    // Over HTTP, the victim learns the root from the responses to its polls.
    const claim = typeName === 'http-state' ? { ...Object(truth), merkle_root: NONEXISTENT_ROOT } : truth;
    if (!this.#pendingTypes.has(typeName)) return claim;

    const context = this.#getContext();
    const queue = this.#queues.get(typeName) ?? new LieQueue(typeName, claim, context, this.#order);
    this.#queues.set(typeName, queue);

    const lie = queue.falsify(claim, context);
    if (lie !== null) {
      appendFileSync(this.#order.liesFile, `${lie.name}\n`);
      return lie.message;
    }

    // A type counts as finished one message after its last lie, so that this lie has left the process.
    this.#pendingTypes.delete(typeName);
    this.#writeProgress();
    return claim;
  }

  /** Claims a difference that no version vector explains, and that ends in a transfer in both directions. */
  #prolongSession(truth: FalsifiableResponse, request: SyncRequest): FalsifiableResponse {
    if (truth.type !== 'differences' || request.type !== 'compare')
      return { ...truth, root: NONEXISTENT_ROOT };

    const { prefix } = pick(this.#rng, request.subtrees);
    const difference: SubtreeDifference =
      prefix === ''
        ? { kind: 'children', prefix, digests: Array.from({ length: 16 }, () => NONEXISTENT_ROOT) }
        : { kind: 'entries', prefix, ids: [UNKNOWN_ID] };
    return { ...truth, root: NONEXISTENT_ROOT, answered: request.subtrees.length, differences: [difference] };
  }

  /** Adds the messages that a node of a small, healthy cluster never sends. */
  #addVariants(effect: Effect): readonly Effect[] {
    if (effect.type === 'acknowledge' && this.#pendingTypes.has('relayed')) {
      const { peer, number, signature } = effect;
      return [
        { type: 'relay', peer, by: peer, number, signatures: [{ member: this.#self, signature }] },
        effect,
      ];
    }
    if (effect.type === 'send-response' && this.#pendingTypes.has('refused') && this.#rng() < 0.2)
      return [{ ...effect, message: { type: 'refused', reason: 'busy' } }];
    return [effect];
  }

  /** In each tick, sends gossip and one request. One request at a time stays below the victim's rate limit. */
  #createUnsolicited(input: Input): readonly Effect[] {
    if (input.type === 'response-received' || input.type === 'request-failed')
      this.#openExchanges.delete(input.exchange);
    if (input.type !== 'timer' || input.timer !== 'tick') return [];

    const effects: Effect[] = [];
    if (this.#pendingTypes.has('batch'))
      effects.push({ type: 'publish', records: [this.#forger.create()], awaited: null });

    const message =
      this.#openExchanges.size === 0 ? (this.#createRequest() ?? this.#createStatement()) : null;
    if (message !== null) {
      const { victim: peer, lung } = this.#order;
      const exchange = this.#nextExchange++;
      this.#openExchanges.add(exchange);
      effects.push({ type: 'send-request', peer, lung, exchange, message });
    }
    return effects;
  }

  #createRequest(): SyncRequest | null {
    const factories = Object.entries(SYNC_REQUESTS).filter(([name]) => this.#pendingTypes.has(name));
    if (factories.length === 0) return null;

    const [, createSample] = pick(this.#rng, factories);
    return createSample(this.#getContext());
  }

  /** Statements come last, because the victim stops sending requests to a member that states that it has left. */
  #createStatement(): SyncRequest | null {
    const hasOtherLies = [...this.#pendingTypes].some((name) => !(name in STATEMENTS));
    const pending = Object.entries(STATEMENTS).find(([name]) => this.#pendingTypes.has(name));
    if (hasOtherLies || pending === undefined) return null;

    const [name, createEntry] = pending;
    const context = this.#getContext();
    const value = JSON.stringify(this.filter(name, MESSAGE_TYPES[name]?.createSample(context)));
    // A value that is too large for a record cannot be sent.
    if (Buffer.byteLength(value) > RECORD_LIMITS.maxValueBytes) return null;

    const record = this.#forger.createOwn(createEntry(context).key, value);
    return { type: 'transfer', root: NONEXISTENT_ROOT, want: [], records: [record] };
  }

  #getContext(): LieContext {
    const { state } = this.#core;
    const { victim } = this.#order;
    const [firstKey = ''] = state.iterateKeys();
    return {
      self: this.#self,
      victim,
      victimRoot: this.#core.getPeerReports().find(({ id }) => id === victim)?.root ?? state.getRoot(),
      knownRecordId: state.getLiveRecords(firstKey)[0]?.id ?? UNKNOWN_ID,
      forger: this.#forger,
    };
  }

  #writeProgress(): void {
    const untestedFields = [...this.#queues.values()].flatMap((queue) => queue.untestedFields);
    const progress: FuzzProgress = { pendingTypes: [...this.#pendingTypes], untestedFields };
    // The rename keeps the test from reading half of the file.
    const { progressFile } = this.#order;
    writeFileSync(`${progressFile}.new`, JSON.stringify(progress));
    renameSync(`${progressFile}.new`, progressFile);
  }
}
