/**
 * Simulates the polls of a machine's HTTP lung. A lung is one of the node's two transports, libp2p or HTTP. Each
 * simulated machine (host.ts) owns one `HttpLung`. All other HTTP requests are simulated in exchanges.ts.
 *
 * A poll carries the Merkle root of the requester's records. If the peer has the same root, the peer may delay its
 * response until its root changes, which is called a long poll. The response is a beacon, which is a summary of the
 * peer's state.
 */
import type { Beacon } from '../node/protocol/inputs-effects.ts';
import type { Digest } from '../node/protocol/ids.ts';
import type { ScheduledEvent } from './event-heap.ts';
import type { Machine } from './machine.ts';
import type { World } from './world.ts';

export interface HttpMachine extends Machine {
  readonly http: HttpLung;
}

export interface HttpLungDependencies {
  readonly world: World;
  /** Creates the beacon with which this machine responds to a requester that has the given root. */
  readonly createBeacon: (requesterRoot: Digest) => Beacon;
  /** Returns this machine's current Merkle root. */
  readonly getRoot: () => Digest;
}

export interface HttpLungOptions {
  /** How long a poll waits for its response, in addition to the time for which the peer may delay that response. */
  readonly timeoutMs: number;
}

/** A long poll that this machine has received, and whose response it is delaying. */
interface PendingPoll {
  readonly requesterRoot: Digest;
  readonly respond: () => void;
  /** Sends the response when the longest allowed delay is over. */
  readonly deadlineTimer: ScheduledEvent;
}

/**
 * The combined size of a poll and its response, including headers. It was measured on the real HTTP lung, for a signed
 * poll whose response is a 304 or a short JSON body.
 */
const POLL_BYTES = 700;

/** Sends one machine's polls, and responds to the polls of its peers. */
export class HttpLung {
  readonly #dependencies: HttpLungDependencies;
  readonly #options: HttpLungOptions;
  readonly #self: HttpMachine;
  #pendingPolls: PendingPoll[] = [];

  constructor(dependencies: HttpLungDependencies, options: HttpLungOptions, self: HttpMachine) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#self = self;
  }

  /** Drops the pending long polls without responding, because the machine's process has ended. */
  stop(): void {
    this.#pendingPolls = [];
  }

  /**
   * Polls a peer, and reports the result to this machine's protocol core: the input `peer-seen` on success, or the
   * input `silent` on failure.
   *
   * @param maxWaitMs How long the peer may delay its response while its root equals `ownRoot`.
   */
  poll(peer: HttpMachine, ownRoot: Digest, maxWaitMs: number): void {
    const { world } = this.#dependencies;
    const self = this.#self;
    const sentAt = world.now;
    world.traffic.recordMessage('poll', POLL_BYTES, self.number, peer.number, 'http');

    // Only the first result counts, because a response may arrive twice or after the timeout.
    let isFinished = false;
    const reportFailure = (reason: string): void => {
      if (isFinished) return;
      isFinished = true;
      self.step({ type: 'silent', peer: peer.id, lung: 'http', reason });
    };
    const timeoutTimer = self.scheduleAfter(maxWaitMs + this.#options.timeoutMs, () =>
      reportFailure('timeout'),
    );

    const reportSuccess = (beacon: Beacon): void => {
      if (isFinished) return;
      isFinished = true;
      timeoutTimer.cancel();
      // A long poll does not measure the round-trip time, because the peer may have delayed its response.
      const rttMs = maxWaitMs > 0 ? null : world.now - sentAt;
      self.step({ type: 'peer-seen', peer: peer.id, lung: 'http', rttMs, beacon });
    };

    world.sendRequest(self.number, peer.number, 'http', () => {
      if (!peer.isUp) {
        this.#deliverRefusal(peer, () => reportFailure('refused'));
        return;
      }

      const respond = (): void => this.#deliverResponse(peer, ownRoot, reportSuccess);
      peer.receive(() => peer.http.#handlePoll(ownRoot, maxWaitMs, respond));
    });
  }

  /** Responds to the pending long polls whose root differs from this machine's current root. */
  releaseLongPolls(currentRoot: Digest): void {
    if (this.#pendingPolls.length === 0) return;

    const duePolls = this.#pendingPolls.filter((poll) => poll.requesterRoot !== currentRoot);
    if (duePolls.length === 0) return;

    this.#pendingPolls = this.#pendingPolls.filter((poll) => poll.requesterRoot === currentRoot);
    for (const { respond, deadlineTimer } of duePolls) {
      deadlineTimer.cancel();
      respond();
    }
  }

  /** Handles a poll on the machine that has received it. */
  #handlePoll(requesterRoot: Digest, maxWaitMs: number, respond: () => void): void {
    const mustRespondNow = maxWaitMs <= 0 || this.#dependencies.getRoot() !== requesterRoot;
    if (mustRespondNow) {
      respond();
      return;
    }

    const deadlineTimer = this.#self.scheduleAfter(maxWaitMs, () => {
      this.#pendingPolls = this.#pendingPolls.filter((poll) => poll !== pendingPoll);
      respond();
    });
    const pendingPoll: PendingPoll = { requesterRoot, respond, deadlineTimer };
    this.#pendingPolls.push(pendingPoll);
  }

  /** Sends the peer's beacon back to this machine. The beacon is ignored if this machine has restarted meanwhile. */
  #deliverResponse(peer: HttpMachine, ownRoot: Digest, onResponse: (beacon: Beacon) => void): void {
    const self = this.#self;
    const beacon = peer.http.#dependencies.createBeacon(ownRoot);
    // The incarnation changes each time that the machine's process restarts.
    const incarnationAtSend = self.incarnation;

    this.#dependencies.world.send(peer.number, self.number, 'http', () => {
      self.receive(() => {
        if (self.incarnation === incarnationAtSend) onResponse(beacon);
      });
    });
  }

  /** Sends back the "connection refused" of a peer whose process is down. The network may lose that packet too. */
  #deliverRefusal(peer: HttpMachine, onRefusal: () => void): void {
    const self = this.#self;
    const incarnationAtSend = self.incarnation;

    this.#dependencies.world.send(peer.number, self.number, 'http', () => {
      if (self.incarnation === incarnationAtSend) self.receive(onRefusal);
    });
  }
}
