/**
 * The polling part of a simulated machine's HTTP lung. Polls are conditional: the peer holds one until its root
 * changes.
 */
import type { Beacon } from '../node/protocol/inputs-effects.ts';
import type { Digest } from '../node/protocol/ids.ts';
import type { Planned } from './heap.ts';
import type { Machine } from './machine.ts';
import type { World } from './world.ts';

export interface HttpMachine extends Machine {
  readonly http: HttpLung;
}

export interface HttpModules {
  readonly world: World;
  /** the machine's current beacon, for an asker with this root */
  readonly beacon: (known: Digest) => Beacon;
  readonly root: () => Digest;
}

export interface HttpOptions {
  /** a poll times out this long after its answer was due, in ms */
  readonly timeoutMs: number;
}

interface HeldPoll {
  readonly root: Digest;
  readonly answer: () => void;
  readonly end: Planned;
}

/**
 * A request and its answer with their headers, in bytes: measured on the HTTP lung, a signed poll and its 304 or short
 * JSON.
 */
const POLL_BYTES = 700;

/** One host's simulated polls and HTTP links. */
export class HttpLung {
  readonly #modules: HttpModules;
  readonly #options: HttpOptions;
  readonly #self: HttpMachine;
  #held: HeldPoll[] = [];

  constructor(modules: HttpModules, options: HttpOptions, self: HttpMachine) {
    this.#modules = modules;
    this.#options = options;
    this.#self = self;
  }

  stop(): void {
    this.#held = [];
  }

  poll(peer: HttpMachine, root: Digest, waitMs: number): void {
    const { world } = this.#modules;
    const self = this.#self;
    const sentAt = world.now;
    world.traffic.sent('poll', POLL_BYTES, self.number, peer.number, 'http');
    let isOver = false;
    const silent = (reason: string): void => {
      if (isOver) return;
      isOver = true;
      self.step({ type: 'silent', peer: peer.id, lung: 'http', reason });
    };
    const timeout = self.later(waitMs + this.#options.timeoutMs, () => silent('timeout'));
    world.request(self.number, peer.number, 'http', () => {
      if (!peer.isUp) return this.#refused(peer, () => silent('refused'));
      peer.receive(() => {
        peer.http.#serve(root, waitMs, () => {
          const beacon = peer.http.#modules.beacon(root);
          const { life } = self;
          world.send(peer.number, self.number, 'http', () => {
            self.receive(() => {
              if (isOver || self.life !== life) return;
              isOver = true;
              timeout.cancel();
              const rttMs = waitMs > 0 ? null : world.now - sentAt;
              self.step({ type: 'peer-seen', peer: peer.id, lung: 'http', rttMs, beacon });
            });
          });
        });
      });
    });
  }

  /** Answers the long polls that were waiting for the root to change. */
  wake(root: Digest): void {
    if (this.#held.length === 0) return;
    const over = this.#held.filter((held) => held.root !== root);
    if (over.length === 0) return;
    this.#held = this.#held.filter((held) => held.root === root);
    for (const { answer, end } of over) {
      end.cancel();
      answer();
    }
  }

  #serve(root: Digest, waitMs: number, answer: () => void): void {
    if (waitMs <= 0 || this.#modules.root() !== root) return answer();
    const end = this.#self.later(waitMs, () => {
      this.#held = this.#held.filter((one) => one !== held);
      answer();
    });
    const held: HeldPoll = { root, answer, end };
    this.#held.push(held);
  }

  /** The peer is down, so its machine refuses the connection. The refusal may be lost too. */
  #refused(peer: HttpMachine, silent: () => void): void {
    const self = this.#self;
    const { life } = self;
    this.#modules.world.send(peer.number, self.number, 'http', () => {
      if (self.life === life) self.receive(silent);
    });
  }
}
