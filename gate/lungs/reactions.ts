/**
 * Watches how the nodes react to each fault: their modes, the lung that carries, and the probes that go with the fault.
 */
import type { RunClaims, Injection } from 'aethel-chaos/plugin';
import { waitForAll } from '../util/errors.ts';
import { BUDGETS_MS } from '../budgets.ts';
import { forgetDepartedMembers } from '../departed-members.ts';
import type { ProbeSteps } from './probes/probe.ts';
import { beginProbes } from './probes/table.ts';
import { settle } from './settle.ts';
import { measureTraffic } from './traffic.ts';
import type { GateContext } from '../context.ts';

const REFUSED_MS = 1_000;

export class Reactions {
  readonly #context: GateContext;
  /** since the last recovery */
  readonly #probes: ProbeSteps[] = [];
  /** A capture takes a second, so each mode gets one. */
  readonly #captured = new Set<string>();
  #hasDepartures = false;

  constructor(context: GateContext) {
    this.#context = context;
  }

  /** Call it before the injection. The fault must stay in force until `onActive` has resolved. */
  async watch(
    injection: Injection,
    claims: RunClaims,
  ): Promise<Required<Pick<ProbeSteps, 'inForce' | 'healed'>>> {
    const context = this.#context;
    const probes = await beginProbes(context, claims, injection);
    this.#probes.push(...probes);
    for (const member of context.members)
      if (injection.nodes.includes(member.node.name)) await writeLast(context, member, injection);
    this.#hasDepartures ||= ['wipe', 'liar', 'scale'].includes(injection.spec.kind);
    return {
      inForce: async () => {
        await perform(probes, 'inForce');
        // A shorter fault is meant to end before the nodes have reacted.
        if (injection.holdMs < BUDGETS_MS.failover) return;
        await settle(context);
        const situation = context.reachability.computeSnapshot(context.history.now());
        const onHttp = context.members.find(({ node }) => situation.findExpectedMode(node.name) === 'HTTP');
        if (injection.isAlone() && onHttp !== undefined) await this.#capture('HTTP', onHttp);
      },
      healed: () => perform(probes, 'healed'),
    };
  }

  /** Waits for the recovery, and then measures the traffic of the node that was the last to return to P2P. */
  async around(recover: () => Promise<void>): Promise<void> {
    const { members, observer } = this.#context;
    const probes = this.#probes.splice(0);
    if (this.#hasDepartures) await forgetDepartedMembers(this.#context);
    this.#hasDepartures = false;
    const waits = [recover(), perform(probes, 'recovering')];
    await waitForAll(waits);
    await perform(probes, 'recovered');
    const since = ({ node }: GateContext['members'][number]): number =>
      observer.findLatest(node.name)?.modeSince ?? 0;
    const last = members.toSorted((a, b) => since(a) - since(b)).at(-1);
    if (last !== undefined) await this.#capture('P2P', last);
  }

  async #capture(mode: string, member: GateContext['members'][number]): Promise<void> {
    if (!this.#captured.has(mode) && (await measureTraffic(this.#context, member)) === mode)
      this.#captured.add(mode);
  }
}

/**
 * Writes a key that nobody replaces, just before a fault that could lose it: with `w=majority` before a wipe, and
 * before the kill of a node that is cut off. Otherwise its newest records may be overwritten before anybody reads them.
 */
async function writeLast(
  context: GateContext,
  member: GateContext['members'][number],
  { spec }: Injection,
): Promise<void> {
  const isIsolated = context.reachability.computeSnapshot(context.history.now()).isIsolated(member.node.name);
  if (spec.kind !== 'wipe' && !(spec.kind === 'kill' && isIsolated)) return;
  const written = context.facts.writeOne(member, spec.kind === 'wipe' ? { w: 'majority' } : {});
  // A sound node that is cut off refuses `w=majority`, and its client keeps trying.
  await (isIsolated ? Promise.race([written, context.time.wait(REFUSED_MS)]) : written);
}

async function perform(probes: readonly ProbeSteps[], step: keyof ProbeSteps): Promise<void> {
  await Promise.all(probes.map(async (probe) => probe[step]?.()));
}
