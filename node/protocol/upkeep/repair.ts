/**
 * Asks members for records whose bytes the local store lost while the node was running. A session would not find them,
 * because roots and version vectors are equal.
 */
import { sometimes } from '../assertions.ts';
import type { LungName } from '../events.ts';
import type { NodeId, RecordId } from '../ids.ts';
import type { ReadView } from '../read-view.ts';
import type { Bodies } from '../state/memory/bodies.ts';
import type { Step } from '../step.ts';
import { REPAIR_PAUSE_MS, REPAIR_WANTED_MAX } from './options.ts';

export interface RepairModules {
  readonly step: Step;
  readonly bodies: Pick<Bodies, 'lost' | 'lostCount' | 'unreachableCount'>;
  readonly scrub: { advance(): void };
  /** `answered` is called when the member has answered, or will not. */
  readonly exchanges: { fetch(peer: NodeId, lung: LungName, want: readonly RecordId[]): void };
  readonly reach: { lungFor(id: NodeId): LungName | null };
  readonly ids: () => Iterable<NodeId>;
}

/** Fetches damaged values from one member after another. */
export class Repair {
  readonly #modules: RepairModules;
  /** members that were asked without success */
  readonly #asked = new Set<NodeId>();
  /** how many were lost when a member was asked */
  #lostBefore = 0;
  /** the first lost record to ask for. Those before it were asked for in vain, and must not hold back the others */
  #from = 0;
  #isAsking = false;
  #notBefore = 0;

  constructor(modules: RepairModules) {
    this.#modules = modules;
  }

  get damaged(): ReadView['damagedValues'] {
    const { lostCount, unreachableCount } = this.#modules.bodies;
    return { lost: lostCount, unreachable: unreachableCount };
  }

  /** Searches for damage, and asks for what is lost. */
  tick(): void {
    this.#modules.scrub.advance();
    this.#ask();
  }

  /** Asks the next member, if records are lost and nobody is being asked. */
  #ask(): void {
    const { step, bodies, exchanges, reach, ids } = this.#modules;
    if (this.#isAsking || step.now < this.#notBefore) return;
    const { lostCount } = bodies;
    if (this.#from >= lostCount) this.#from = 0;
    if (lostCount === 0) return this.#asked.clear();
    for (const id of ids()) {
      const lung = reach.lungFor(id);
      if (lung === null || this.#asked.has(id)) continue;
      this.#asked.add(id);
      this.#isAsking = true;
      sometimes(true, 'a damaged value is requested from a member');
      this.#lostBefore = lostCount;
      return exchanges.fetch(id, lung, bodies.lost(this.#from, REPAIR_WANTED_MAX));
    }
    this.#asked.clear();
    this.#from += REPAIR_WANTED_MAX;
    this.#notBefore = step.now + REPAIR_PAUSE_MS;
  }

  /** The member has answered, or will not. Records that it sent are merged already. */
  answered(): void {
    this.#isAsking = false;
    if (this.#modules.bodies.lostCount < this.#lostBefore) this.#asked.clear();
  }
}
