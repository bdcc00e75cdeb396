/**
 * Prints what a run would do without doing it: its steps in order, with the exact rules of each. Addresses are only
 * known once nodes have started; documentation addresses (RFC 5737) stand in for them.
 */
import { NetworkRules } from '../backends/containers/network-rules.ts';
import { PORTS, RuleFault } from '../faults/means/rules.ts';
import { kindOf } from '../faults/registry.ts';
import type { Sidecar } from '../backends/containers/sidecar.ts';
import type { FaultSpec } from '../faults/registry.ts';
import { english } from '../kernel/messages/message.ts';
import type { Schedule, Step } from '../nemesis/schedule.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { oneLine } from './text.ts';

export interface PlanOf {
  readonly scenario: Scenario;
  readonly backend: string;
  readonly nodes: number;
  readonly rounds: number;
  readonly durationMs: number | null;
  readonly seed: number;
  /** used instead of the schedule that the seed would give */
  readonly schedule: Schedule | null;
}

export function renderPlan({
  scenario,
  backend,
  nodes,
  rounds,
  durationMs,
  seed,
  schedule: given,
}: PlanOf): string {
  const names = Array.from({ length: nodes }, (_, i) => `node${i + 1}`);
  const schedule =
    given ?? scenario.schedule({ nodes: names, seed, rounds, durationMs, supports: () => null });
  return [
    oneLine(`${scenario.name}: ${english(scenario.says)}`),
    `  ${nodes} ${backend}, seed ${seed}${backend === 'containers' ? '; 192.0.2.N stands for the address of nodeN' :
    ''}`, `  clients: ${JSON.stringify(schedule.workloads)}`, ...schedule.steps.flatMap((step) => linesOf(step, backend,
    names)), '  claims:', ...scenario.checkers.map(({ name, claim }) => `    ${name.padEnd(18)}
    ${oneLine(english(claim))}`), '',
  ].join('\n');
}

function linesOf(step: Step, backend: string, names: readonly string[]): readonly string[] {
  const { id, at, holdMs, round } = step;
  const place = `#${id}${round === undefined ? '' : `, round ${round},`}`;
  const when = `  ${place} at ${(at / 1000).toFixed(1)} s for ${(holdMs / 1000).toFixed(1)} s:`;
  if (step.do === 'force') return [`${when} force ${step.mode} on ${oneLine(step.node)}`];
  if (step.do === 'intrude') return [`${when} somebody without the cluster's key asks ${oneLine(step.node)}`];
  return [
    `${when} ${oneLine(JSON.stringify(step.spec))}`,
    ...(backend === 'containers' ? rulesOf(step.spec, names) : []),
  ];
}

function rulesOf(spec: FaultSpec, names: readonly string[]): readonly string[] {
  const { containers } = kindOf(spec).backends;
  const ruling = 'code' in containers ? undefined : containers.rules?.(spec);
  if (ruling === undefined) return [];
  const nodes = names.map((name, i) => ({
    name,
    state: 'running',
    address: `192.0.2.${i + 1}`,
    ports: PORTS.both,
    inside: asksNobody,
    get sidecar(): Sidecar {
      return asksNobody();
    },
  }));
  return new RuleFault(ruling, new NetworkRules(() => nodes)).plan().map((line) => `      ${line}`);
}

function asksNobody(): never {
  throw new Error('a plan must not contact nodes');
}
