/**
 * Prints what a run would do without doing it: its steps in order, with the exact rules of each. Addresses are only
 * known once nodes have started; documentation addresses (RFC 5737) stand in for them.
 */
import { NetworkRules } from '../backends/containers/network-rules.ts';
import { LATTICE_PORTS, LATTICE_SERVICE } from '../backends/ports.ts';
import { FULLY_EQUIPPED } from '../backends/site.ts';
import { RuleFault } from '../faults/injectors/rules.ts';
import { kindOf } from '../faults/registry.ts';
import type { Sidecar } from '../backends/containers/sidecar.ts';
import type { FaultSpec } from '../faults/registry.ts';
import type { Checker } from '../checkers/checker.ts';
import { english } from '../kernel/messages/message.ts';
import type { Schedule, Step } from '../nemesis/schedule.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { oneLine } from './text.ts';

export interface Plan {
  readonly scenario: Pick<Scenario, 'name' | 'says'>;
  readonly backend: string;
  readonly schedule: Schedule;
  readonly checkers: readonly Checker[];
  /** The rules are known beforehand only for the lattice on containers. */
  readonly hasRules: boolean;
}

export function renderPlan({ scenario, backend, schedule, checkers, hasRules }: Plan): string {
  const { nodes, seed, settings, steps, exceptions } = schedule;
  const addresses = hasRules ? '; 192.0.2.N stands for the address of node N' : '';
  return [
    oneLine(`${scenario.name}: ${english(scenario.says)}`),
    `  ${nodes.length} ${backend}, seed ${seed}${addresses}`,
    `  settings: ${oneLine(JSON.stringify(settings))}`,
    ...steps.flatMap((step) => linesOf(step, hasRules, nodes)),
    '  claims:',
    ...checkers.map(({ name, claim }) => `    ${name.padEnd(18)} ${oneLine(english(claim))}`),
    ...Object.entries(exceptions).map(([name, why]) => `    ${name.padEnd(18)} NOT CHECKED: ${oneLine(why)}`),
    '',
  ].join('\n');
}

function linesOf(step: Step, hasRules: boolean, names: readonly string[]): readonly string[] {
  const { id, at, holdMs, round } = step;
  const place = `#${id}${round === undefined ? '' : `, round ${round},`}`;
  const when = `  ${place} at ${(at / 1000).toFixed(1)} s for ${(holdMs / 1000).toFixed(1)} s:`;
  if (step.do === 'action')
    return [`${when} ${oneLine(`${step.action} ${step.nodes.join(', ')} ${JSON.stringify(step.fields)}`)}`];
  return [`${when} ${oneLine(JSON.stringify(step.spec))}`, ...(hasRules ? rulesOf(step.spec, names) : [])];
}

function rulesOf(spec: FaultSpec, names: readonly string[]): readonly string[] {
  const { containers } = kindOf(spec).backends;
  const ruling = 'code' in containers ? undefined : containers.rules?.(spec, FULLY_EQUIPPED);
  if (ruling === undefined) return [];
  const nodes = names.map((name, i) => ({
    name,
    state: 'running',
    address: `192.0.2.${i + 1}`,
    serviceName: LATTICE_SERVICE,
    ports: LATTICE_PORTS,
    execute: asksNobody,
    get sidecar(): Sidecar {
      return asksNobody();
    },
  }));
  return new RuleFault(ruling, new NetworkRules(() => nodes)).plan().map((line) => `      ${line}`);
}

function asksNobody(): never {
  throw new Error('a plan must not contact nodes');
}
