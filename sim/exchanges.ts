/** Anti-entropy requests and replies, over either lung. Each ends exactly once, answered or not. */
import type { LungName } from '../node/protocol/events.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import { NOT_ACKNOWLEDGED } from '../node/protocol/state/acknowledgement.ts';
import type { SignedRecord, VerifiedRecord } from '../node/protocol/state/record.ts';
import { isPush, recordsOf, type SyncReply, type SyncRequest } from '../node/protocol/sync/messages.ts';
import type { Planned } from './heap.ts';
import type { P2pMachine } from './p2p.ts';
import type { Wire } from './wire.ts';
import type { World } from './world.ts';

export interface ExchangeMachine extends P2pMachine {
  readonly exchanges: Exchanges;
}

export interface ExchangesModules {
  readonly world: World;
  readonly wire: Wire;
}

export interface ExchangesOptions {
  /** timeout of an exchange, in ms */
  readonly timeoutMs: number;
}

interface Asked {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly timeout: Planned;
}

/** Time to verify one signature, in ms. The core gets records only after they are verified. */
const VERIFY_MS = 0.07;
/** Records of a page that the core gets at once, as in the node's intake. */
const PART_RECORDS = 1_024;

/** Carries one host's anti-entropy requests and answers, with timeouts. */
export class Exchanges {
  readonly #modules: ExchangesModules;
  readonly #options: ExchangesOptions;
  readonly #self: ExchangeMachine;
  /** this machine's pending requests */
  readonly #asked = new Map<number, Asked>();
  /** requests from peers that the core has not answered yet */
  readonly #answers = new Map<number, (reply: SyncReply) => void>();
  /** virtual time at which the verifier finishes its queue */
  #verifiedAt = 0;
  /** virtual time at which the line has carried all messages that are on their way here */
  #carriedAt = 0;
  #next = 1;
  /** the speed of the line that all requests and replies to this machine share; null: no limit */
  lineBytesPerMs: number | null = null;
  /** answers HTTP pushes in this machine's place; see impostor.ts */
  impostor: ((pushed: readonly SignedRecord[]) => SyncReply) | null = null;
  /** the last acknowledgement that this machine sent */
  lastAcknowledgement: Uint8Array = NOT_ACKNOWLEDGED;

  constructor(modules: ExchangesModules, options: ExchangesOptions, self: ExchangeMachine) {
    this.#modules = modules;
    this.#options = options;
    this.#self = self;
  }

  stop(): void {
    this.#asked.clear();
    this.#answers.clear();
  }

  ask(peer: ExchangeMachine, lung: LungName, exchange: number, message: SyncRequest): void {
    const { world, wire } = this.#modules;
    const self = this.#self;
    const packet = wire.request(message);
    world.traffic.sent('ask', packet.bytes, self.number, peer.number, lung);
    const timeout = self.later(this.#options.timeoutMs, () => this.#fail(exchange, 'timeout'));
    this.#asked.set(exchange, { peer: peer.id, lung, timeout });
    const { life } = self;
    const answer = (reply: SyncReply): void => {
      const back = wire.reply(reply);
      world.traffic.sent('answer', back.bytes, peer.number, self.number, lung);
      const arrive = (): void => {
        if (self.life === life) this.#carry(back.bytes, () => this.#answered(exchange, back.open()));
      };
      if (lung === 'p2p') peer.p2p.send(self, arrive);
      else world.send(peer.number, self.number, 'http', () => self.receive(arrive));
    };
    const serve = (): void => peer.exchanges.#serve(self.id, lung, packet.open(), answer);
    const arrive = (): void => peer.exchanges.#carry(packet.bytes, serve);
    switch (lung) {
      case 'p2p':
        if (self.p2p.isLinked(peer.number)) return self.p2p.send(peer, arrive);
        self.later(0, () => this.#fail(exchange, 'not_connected'));
        return;
      case 'http': {
        const { impostor } = peer.exchanges;
        if (impostor !== null && isPush(message)) {
          self.later(1, () => this.#answered(exchange, wire.reply(impostor(recordsOf(message))).open()));
          return;
        }
        return world.request(self.number, peer.number, 'http', () => {
          if (peer.isUp) return peer.receive(arrive);
          world.send(peer.number, self.number, 'http', () => {
            if (self.life === life) self.receive(() => this.#fail(exchange, 'refused'));
          });
        });
      }
    }
  }

  /** Sends the core's reply to a peer's request. */
  answer(exchange: number, reply: SyncReply): void {
    if (reply.type === 'transferred' && reply.acknowledgement.length > 0)
      this.lastAcknowledgement = reply.acknowledgement;
    this.#answers.get(exchange)?.(reply);
    this.#answers.delete(exchange);
  }

  /** Fails all pending requests to a peer, because the connection has closed. */
  failAll(peer: NodeId, lung: LungName): void {
    for (const [exchange, asked] of this.#asked) {
      if (asked.peer === peer && asked.lung === lung) this.#fail(exchange, 'connection_closed');
    }
  }

  #serve(
    peer: NodeId,
    lung: LungName,
    message: SyncRequest<VerifiedRecord> | null,
    answer: (reply: SyncReply) => void,
  ): void {
    if (message === null) return;
    if (!isPush(message)) this.#self.step({ type: 'request-arriving', peer, lung });
    const asked = (): void => {
      const exchange = this.#next++;
      this.#answers.set(exchange, answer);
      this.#self.step({ type: 'request-received', peer, lung, exchange, message });
    };
    const count = recordsOf(message).length;
    if (count === 0) asked();
    else this.#verify(count, asked);
  }

  /** Simulates the time on the line. Messages pass one at a time, in arrival order. */
  #carry(bytes: number, done: () => void): void {
    if (this.lineBytesPerMs === null) return done();
    const { now } = this.#modules.world;
    this.#carriedAt = Math.max(now, this.#carriedAt) + bytes / this.lineBytesPerMs;
    this.#self.later(this.#carriedAt - now, done);
  }

  #answered(exchange: number, message: SyncReply<VerifiedRecord> | null): void {
    const asked = this.#asked.get(exchange);
    if (asked === undefined) return;
    if (message === null) return this.#fail(exchange, 'bad_signature');
    asked.timeout.cancel();
    this.#asked.delete(exchange);
    const { peer, lung } = asked;
    const answered = (rest: SyncReply<VerifiedRecord>): void =>
      this.#self.step({ type: 'response-received', peer, lung, exchange, message: rest });
    if (message.type !== 'missing') {
      const count = recordsOf(message).length;
      if (count === 0) answered(message);
      else this.#verify(count, () => answered(message));
      return;
    }
    const { after, records } = message;
    const arriving = (part: readonly VerifiedRecord[]): void =>
      this.#self.step({ type: 'response-arriving', peer, lung, exchange, after, records: part });
    let from = 0;
    for (; records.length - from > PART_RECORDS; from += PART_RECORDS) {
      const part = records.slice(from, from + PART_RECORDS);
      this.#verify(PART_RECORDS, () => arriving(part));
    }
    const rest = records.slice(from);
    this.#verify(rest.length, () => answered({ ...message, records: rest }));
    if (after !== null) arriving([]);
  }

  /** Simulates verification time. Jobs run one at a time, in arrival order. */
  #verify(count: number, done: () => void): void {
    const { world } = this.#modules;
    this.#verifiedAt = Math.max(world.now, this.#verifiedAt) + count * VERIFY_MS;
    this.#self.later(this.#verifiedAt - world.now, done);
  }

  #fail(exchange: number, reason: string): void {
    const asked = this.#asked.get(exchange);
    if (asked === undefined) return;
    asked.timeout.cancel();
    this.#asked.delete(exchange);
    const { peer, lung } = asked;
    this.#self.step({ type: 'request-failed', peer, lung, exchange, reason });
  }
}
