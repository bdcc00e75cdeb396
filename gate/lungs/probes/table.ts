/** Which probes go with which fault. They run on real nodes, in scenarios that claim their checker. */
import type { RunClaims, Injection } from 'aethel-chaos/plugin';
import { forgery } from './forgery.ts';
import { fullDisk } from './full-disk.ts';
import { newcomer } from './newcomer.ts';
import { p2pStart } from './p2p-start.ts';
import type { FaultProbe, ProbeSteps } from './probe.ts';
import { afterRestore, aroundBackup } from './restored-copy.ts';
import type { GateContext } from '../../context.ts';

const PROBES: Partial<Record<string, readonly [checker: string, FaultProbe]>> = {
  'p2p-port-taken': ['starts-without-p2p', p2pStart],
  wipe: ['newcomer-waits', newcomer],
  'disk-full': ['refuses-when-full', fullDisk],
  backup: ['restored-copy', aroundBackup],
  restore: ['restored-copy', afterRestore],
  liar: ['no-forgery', forgery],
};

/** Begins the probes on the nodes that the fault affects, or on all if it affects none. */
export async function beginProbes(
  context: GateContext,
  claims: RunClaims,
  { spec, nodes }: Injection,
): Promise<readonly ProbeSteps[]> {
  const [check, probe] = PROBES[spec.kind] ?? [];
  if (
    check === undefined ||
    probe === undefined ||
    !(check in claims) ||
    context.cluster.backend === 'simulated'
  )
    return [];
  const members = context.members.filter(({ node }) => nodes.length === 0 || nodes.includes(node.name));
  return Promise.all(members.map((member) => probe(context, member)));
}
