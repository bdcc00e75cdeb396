/** Which lung reaches which member now, by evidence: the single source of truth for all other modules. */
import type { LinkState, LungName, SyncMode } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import type { FailureDetector } from './detector.ts';
import type { Peers } from './peers.ts';

export interface ReachModules {
  readonly step: Step;
  readonly peers: Peers;
  readonly detector: FailureDetector;
  readonly mode: () => { readonly mode: SyncMode; readonly forced: 'P2P' | 'HTTP' | null };
}

/** Answers which lung to use for a member, from the failure detector's verdicts and the mode. */
export class Reachability {
  readonly #modules: ReachModules;
  readonly #isLungUp: Record<LungName, boolean> = { p2p: false, http: false };

  constructor(modules: ReachModules) {
    this.#modules = modules;
  }

  setLung(lung: LungName, isUp: boolean): void {
    this.#isLungUp[lung] = isUp;
  }

  /** The lung runs here, and no operator forbids it. */
  mayUse(lung: LungName): boolean {
    const { forced } = this.#modules.mode();
    switch (lung) {
      case 'p2p':
        return this.#isLungUp.p2p && forced !== 'HTTP';
      case 'http':
        return this.#isLungUp.http && forced !== 'P2P';
    }
  }

  /**
   * Whether HTTP serves this neighbour: gossip does not reach it, or came back so recently that the mode is still HTTP.
   */
  isAssisted(id: NodeId): boolean {
    if (!this.#modules.detector.isWatched(id) || !this.mayUse('http')) return false;
    const isReached = this.mayUse('p2p') && this.#state(id, 'p2p') === 'alive';
    return !isReached || this.#modules.mode().mode === 'HTTP';
  }

  httpAnswers(id: NodeId): boolean {
    // mutation point: http-answers
    return this.#modules.peers.isUp(id, 'http') && this.#state(id, 'http') !== 'dead';
  }

  /** Whether gossip reaches this member directly. */
  isLinked(id: NodeId): boolean {
    return this.mayUse('p2p') && this.#modules.peers.isUp(id, 'p2p') && this.#state(id, 'p2p') === 'alive';
  }

  /**
   * Prefers P2P while the member is heard there. A late heartbeat is reason enough to prefer HTTP, which costs nothing.
   */
  lungFor(id: NodeId): LungName | null {
    const isP2pUp = this.isLinked(id);
    const isHttpUp = this.mayUse('http') && this.httpAnswers(id);
    if (isP2pUp && !(isHttpUp && this.#modules.detector.isOverdue(id, this.#modules.step.now))) return 'p2p';
    return isHttpUp ? 'http' : null;
  }

  /**
   * Whether this member will answer a request, as far as is known. A member that owes an answer is still asked, but not
   * counted on.
   */
  mayAnswer(id: NodeId): boolean {
    const lung = this.lungFor(id);
    return lung === 'p2p' || (lung === 'http' && this.#state(id, 'http') !== 'suspect');
  }

  /** Whether this member was heard lately. */
  isHeard(id: NodeId): boolean {
    return this.#modules.detector.isHeard(id);
  }

  /** Whether gossip reaches anybody but this member. */
  reachesOthers(than: NodeId | null): boolean {
    const state = than === null ? 'unknown' : this.#state(than, 'p2p');
    return this.#modules.detector.reached('p2p') > Number(state === 'alive' || state === 'suspect');
  }

  #state(id: NodeId, lung: LungName): LinkState {
    return this.#modules.detector.health(id, lung).state;
  }
}
