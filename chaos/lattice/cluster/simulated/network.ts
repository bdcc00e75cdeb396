/**
 * Faults of the simulated backend: packet rules, and failures of simulated machines. Evidence is the backend's own
 * state.
 */
import { evidenceOf } from '../../../core/fault.ts';
import type { Check, Evidence, Fault, Injected } from '../../../core/fault.ts';
import type { Host } from '../../../../sim/host.ts';
import type { SimulatedSite } from './cluster.ts';
import type { Way } from '../../../faults/kind.ts';

export interface Turn {
  /** Injects the fault. @returns a function that lifts it */
  begin(): () => void;
  /**
   * If absent, the only check is that the fault was injected or lifted.
   * @param dropped packets dropped since the injection, including the lab's own probes
   */
  checks?(isOn: boolean, dropped: () => number): readonly Check[];
}

/** Implements a kind of fault in the simulated backend. */
export function byTurn<Spec extends { readonly kind: string }>(
  way: Pick<Way<Spec, SimulatedSite>, 'whyNot'> & { turn(spec: Spec, site: SimulatedSite): Turn },
): Way<Spec, SimulatedSite> {
  return {
    ...way,
    by: 'in virtual time',
    make: (spec, site) => new SimulatedFault(spec, way.turn(spec, site), site),
  };
}

class SimulatedFault implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #turn: Turn;
  readonly #site: SimulatedSite;
  #end: (() => void) | null = null;
  #liftedAt: number | null = null;
  #droppedBefore = 0;

  constructor(spec: { readonly kind: string }, turn: Turn, site: SimulatedSite) {
    this.name = spec.kind;
    this.means = `${spec.kind} in virtual time`;
    this.#turn = turn;
    this.#site = site;
  }

  async inject(): Promise<Injected> {
    this.#droppedBefore = this.#site.dropped;
    this.#end = this.#turn.begin();
    const at = this.#site.time.epochMs();
    return { beganAt: at, completeAt: at };
  }

  async evidence(): Promise<Evidence> {
    return this.#told(true);
  }

  async lift(): Promise<number> {
    this.#end?.();
    this.#end = null;
    this.#liftedAt ??= this.#site.time.epochMs();
    return this.#liftedAt;
  }

  async heal(): Promise<Evidence> {
    await this.lift();
    return this.#told(false);
  }

  #told(isOn: boolean): Evidence {
    const dropped = (): number => this.#site.dropped - this.#droppedBefore;
    const checks = this.#turn.checks?.(isOn, dropped) ?? [
      {
        claim: isOn ? 'the fault is in effect' : 'the fault is lifted',
        holds: (this.#end !== null) === isOn,
      },
    ];
    return evidenceOf(checks, { count: dropped(), bytes: 0 });
  }
}

/** The simulated machines of these nodes. */
export function hostsOf({ hosts }: SimulatedSite, names: readonly string[]): readonly Host[] {
  return names.map((name) => {
    const host = hosts.get(name);
    if (host === undefined) throw new RangeError(`there is no ${name}`);
    return host;
  });
}

export function endAll(ends: readonly (() => void)[]): () => void {
  return () => {
    for (const end of ends) end();
  };
}
