/** What a target file adds to the scenario format: its services, its claims and its variables. */
import { z } from 'zod';
import { preparationFor } from '../core/fault-kind.ts';
import { ADAPTER_LANES, adapterCheckersOf, OF_BANK, OF_DATA } from '../workloads/adapter/index.ts';
import { specsOf } from '../core/nemesis/schedule.ts';
import type { TargetSchema, Layout } from '../core/scenario/scenario.ts';
import { CLAIMS, VariableValues } from './claims.ts';
import type { Workload } from '../core/workload.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import type { TargetCluster } from './cluster.ts';
import { TargetDriver } from './driver.ts';
import { networksOf, whyNotOnNetworks } from './networks.ts';
import { nodeNameOf, scaled, servesClients } from './target.ts';
import type { Description } from './target.ts';

/** The part that all target files share. */
export const ANY_TARGET: TargetSchema = {
  layout: () => ({ nodes: [], servers: [], services: new Map(), ports: [] }),
  faults: BUILT_IN_FAULTS,
  workloads: [workloadOf(CLAIMS)],
  settings: { variables: VariableValues },
};

function workloadOf(claims: typeof CLAIMS, stableMs?: number): Workload {
  return {
    name: 'adapter',
    claims,
    checkers: adapterCheckersOf,
    lanes: ADAPTER_LANES,
    open: (lab, schedule) =>
      new TargetDriver(lab, lab.cluster as TargetCluster, {
        claims: schedule.claims,
        secrets: lab.secrets,
        stableMs,
      }),
  };
}

export function dialectOf(description: Description, stableMs?: number): TargetSchema {
  const { name, services, variables } = description;
  const impossible = OF_DATA.flatMap(({ name: claim }) => {
    const problem = whyNotClaimable(claim, description);
    return problem === null ? [] : [[claim, z.literal(false, problem).optional()] as const];
  });
  const hasDisk = Object.values(services).some(({ disk }) => disk !== undefined);
  return {
    ...ANY_TARGET,
    layout: (nodes) => layoutOf(scaled(description, nodes)),
    workloads: [workloadOf({ ...CLAIMS, ...Object.fromEntries(impossible) }, stableMs)],
    settings: {
      variables: VariableValues.superRefine((given, context) => {
        for (const key of Object.keys(given).filter((one) => !Object.hasOwn(variables, one)))
          context.addIssue({ code: 'custom', path: [key], message: `${name} has no such variable` });
      }),
    },
    problemOf: (steps) => {
      const [specs, networks] = [specsOf({ steps }), networksOf(description)];
      if (!hasDisk && preparationFor(BUILT_IN_FAULTS, specs).disks !== undefined)
        return `no service of ${name} names its disk`;
      const [reason] = specs.flatMap((spec) => whyNotOnNetworks(spec, networks) ?? []);
      return reason === undefined ? null : reason;
    },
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

function layoutOf(description: Description): Layout {
  const services = Object.entries(description.services).map(([name, service]) => ({
    name,
    service,
    nodes: Array.from({ length: service.replicas }, (_, i) => nodeNameOf(name, service, i + 1)),
  }));
  return {
    nodes: services.flatMap(({ nodes }) => nodes),
    servers: services.flatMap(({ service, nodes }) => (servesClients(service, description) ? nodes : [])),
    services: new Map(services.map(({ name, nodes }) => [name, nodes])),
    ports: [...new Set(services.flatMap(({ service }) => Object.keys(service.ports)))],
  };
}
