/** The capabilities `cut` and `delay` of the simulator, as packet rules. The evidence is its own state. */
import { coversPort, createEvidence } from 'aethel-chaos/plugin';
import type {
  EvidenceCheck,
  CutSpec,
  DelaySpec,
  Evidence,
  Fault,
  FaultSpec,
  Network,
  Time,
} from 'aethel-chaos/plugin';
import type { Faults } from '../../../sim/faults.ts';
import type { Host } from '../../../sim/host.ts';
import type { World } from '../../../sim/world.ts';
import type { Lung } from '../lungs.ts';

interface Simulator {
  readonly time: Time;
  readonly simulation: World;
  readonly rules: Faults;
  readonly hosts: ReadonlyMap<string, Host>;
  /** packets that the rules have dropped so far */
  readonly dropped: number;
}

interface Rule {
  /** @returns the functions that lift it */
  begin(): readonly (() => void)[];
  /** @param dropped packets dropped since the injection, including the lab's own probes */
  checks(isOn: boolean, dropped: () => number): readonly EvidenceCheck[];
}

export function networkOf(simulator: Simulator): Network {
  return {
    cut: (spec) => ruleFault(spec, cutRule(spec, simulator), simulator),
    delay: (spec) => ruleFault(spec, delayRule(spec, simulator), simulator),
    findUnsupportedReason: ({ jitterMs = 0 }) =>
      jitterMs === 0 ? null : 'simulated links have their own jitter; use jitterMs 0',
  };
}

function ruleFault({ kind }: FaultSpec, rule: Rule, simulator: Simulator): Fault {
  let ends: readonly (() => void)[] = [];
  let liftedAt: number | null = null;
  let droppedBefore = 0;
  const dropped = (): number => simulator.dropped - droppedBefore;
  const evidence = (isOn: boolean): Evidence =>
    createEvidence(rule.checks(isOn, dropped), { count: dropped(), bytes: 0 });
  const lift = async (): Promise<number> => {
    for (const end of ends) end();
    ends = [];
    return (liftedAt ??= simulator.time.getEpochMs());
  };
  return {
    name: kind,
    mechanism: `${kind} in virtual time`,
    inject: async () => {
      droppedBefore = simulator.dropped;
      ends = rule.begin();
      const at = simulator.time.getEpochMs();
      return { beganAt: at, completeAt: at };
    },
    collectEvidence: async () => evidence(true),
    lift,
    heal: () => lift().then(() => evidence(false)),
  };
}

function cutRule(spec: CutSpec, { hosts, rules, simulation }: Simulator): Rule {
  const lungs = lungsIn(spec);
  const cuts = Object.entries(spec.grudges).flatMap(([name, others]) =>
    hostsOf(hosts, [name]).map((host) => ({ host, from: hostsOf(hosts, others) })),
  );
  return {
    begin: () =>
      cuts.map(({ host, from }) => {
        const end = rules.cut({
          from: from.map(({ number }) => number),
          to: [host.number],
          lungs,
          oneWay: true,
        });
        // A reset is immediate: both ends learn that their connection is gone.
        if (spec.how === 'reset' && lungs.includes('p2p'))
          for (const other of from) {
            host.p2p.reset(other.number);
            other.p2p.reset(host.number);
          }
        return end;
      }),
    checks: (isOn, dropped) => {
      const isDropped = cuts.flatMap(({ host, from }) =>
        from.flatMap((other) => lungs.map((lung) => !simulation.passes(other.number, host.number, lung))),
      );
      if (!isOn) return [{ claim: 'packets pass again', holds: !isDropped.includes(true) }];
      return [
        { claim: 'every targeted packet is dropped', holds: !isDropped.includes(false) },
        { claim: 'packets were dropped', holds: dropped() > 0 },
      ];
    },
  };
}

function delayRule(spec: DelaySpec, { hosts, rules }: Simulator): Rule {
  const from = hostsOf(hosts, spec.nodes).map(({ number }) => number);
  const to = Array.from(hosts.values(), ({ number }) => number);
  let isActive = false;
  return {
    begin: () => {
      isActive = true;
      return [
        rules.delay({ from, to, lungs: lungsIn(spec), oneWay: false }, spec.ms),
        () => (isActive = false),
      ];
    },
    checks: (isOn) => [
      { claim: isOn ? 'the fault is in effect' : 'the fault is lifted', holds: isActive === isOn },
    ],
  };
}

function lungsIn(spec: FaultSpec): readonly Lung[] {
  return (['p2p', 'http'] as const).filter((lung) => coversPort(spec, lung));
}

function hostsOf(hosts: Simulator['hosts'], names: readonly string[]): readonly Host[] {
  return names.flatMap((name) => hosts.get(name) ?? []);
}
