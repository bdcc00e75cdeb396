/** What a target file adds to the scenario format: its services, its claims and its variables. */
import { findFaultsNeeding } from '../core/fault-kind.ts';
import { OF_BANK, OF_DATA } from '../workloads/adapter/index.ts';
import { getNamedNodes } from '../core/fault-spec.ts';
import type { FaultSpec } from '../core/fault-spec.ts';
import { specsOf } from '../core/nemesis/schedule.ts';
import type { Layout } from '../core/scenario/scenario.ts';
import type { TargetSchema } from '../core/scenario/target-schema.ts';
import { VariableValues, WORKLOADS } from './claims.ts';
import { extend } from '../workloads/custom/index.ts';
import { adapterWorkload } from './adapter-workload.ts';
import { recoveryWorkload } from './recovery.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { networksOf, whyNotOnNetworks } from './networks.ts';
import { neededWorkload } from './needed.ts';
import { dependenciesOf, nodeNamesOf, scaled, servesClients } from './target.ts';
import type { Description } from './target.ts';

/** How long a command may take to succeed. A guess. */
const COMMAND_LIMIT_MS = 120_000;

/** The part that all target files share. */
export const ANY_TARGET: TargetSchema = {
  createLayout: () => ({ nodes: [], servers: [], services: new Map(), ports: [] }),
  faults: BUILT_IN_FAULTS,
  workloads: WORKLOADS,
  settings: { variables: VariableValues },
};

/** @param stableMs see `recoveryWorkload`. @throws BadFileError */
export function schemaOf(description: Description, stableMs?: number): TargetSchema {
  const { name, services, variables } = description;
  const hasDisk = Object.values(services).some(({ disk }) => disk !== undefined);
  const schema: TargetSchema = {
    ...ANY_TARGET,
    createLayout: (nodes) => layoutOf(scaled(description, nodes)),
    workloads: [
      recoveryWorkload(stableMs),
      neededWorkload(description),
      adapterWorkload((claim) => whyNotClaimable(claim, description)),
    ],
    settings: {
      variables: VariableValues.superRefine((given, context) => {
        for (const key of Object.keys(given).filter((one) => !Object.hasOwn(variables, one)))
          context.addIssue({ code: 'custom', path: [key], message: `${name} has no such variable` });
      }),
    },
    findProblem: (steps) => {
      const [specs, networks] = [specsOf({ steps }), networksOf(description)];
      if (!hasDisk && findFaultsNeeding('disk', BUILT_IN_FAULTS, specs).length > 0)
        return `no service of ${name} names its disk`;
      const [reason] = specs.flatMap(
        (spec) => whyNotOnNetworks(spec, networks) ?? whyLacking(spec, description) ?? [],
      );
      return reason ?? null;
    },
  };
  return {
    ...schema,
    ...extend(
      schema,
      description.extensions,
      description.command === undefined ? undefined : COMMAND_LIMIT_MS,
    ),
  };
}

/** @returns null if the target's adapter can test this claim */
export function whyNotClaimable(claim: string, { adapter }: Description): string | null {
  if (adapter === null && OF_DATA.some(({ name }) => name === claim)) return 'needs an adapter';
  const hasBank = adapter?.transfer !== undefined && adapter.balances !== undefined;
  return !hasBank && OF_BANK.some(({ name }) => name === claim)
    ? 'needs an adapter with transfer and balances'
    : null;
}

function whyLacking(spec: FaultSpec, description: Description): string | null {
  const needs = BUILT_IN_FAULTS.find(({ name }) => name === spec.kind)?.needs;
  for (const [service, lacks] of Object.entries(description.lacks ?? {}))
    if (
      needs &&
      lacks[needs] &&
      nodeNamesOf(service, description).some((node) => getNamedNodes(spec).includes(node))
    )
      return `${service} takes no ${spec.kind}: ${lacks[needs]}`;
  return null;
}

function layoutOf(description: Description): Layout {
  const services = Object.entries(description.services).map(([name, service]) => ({
    name,
    service,
    nodes: nodeNamesOf(name, description),
    dialledBy: dependenciesOf(description).filter(([, to]) => to === name).length,
  }));
  return {
    nodes: services.flatMap(({ nodes }) => nodes),
    servers: services.flatMap(({ service, nodes }) => (servesClients(service, description) ? nodes : [])),
    services: new Map(services.map(({ name, nodes }) => [name, nodes])),
    dependencies: services
      .filter(({ service, dialledBy }) => dialledBy > 0 && !servesClients(service, description))
      .toSorted((a, b) => b.dialledBy - a.dialledBy)
      .flatMap(({ nodes }) => nodes),
    ports: [...new Set(services.flatMap(({ service }) => Object.keys(service.ports)))],
  };
}
