/** Audits that every node still refuses each cluster key that was removed at any earlier time of the run (P6). */
import { readClusterKeys } from '../cluster/cluster-keys.ts';
import { lungKeysOf } from '../cluster/handshakes.ts';
import { sendHandshake } from '../cluster/http-lung-client.ts';
import type { Context } from '../context.ts';
import { getExclusions } from '../faults/exclusions.ts';
import type { OwnCluster } from '../faults/own-cluster.ts';
import { greetOverP2p } from '../lungs/probes/intruder.ts';
import { recorder } from '../lungs/probes/probe.ts';
import type { Member } from '../member.ts';
import { removedKeysStayOut } from './checkers.ts';

/** @param running the members to try */
export async function auditRemovedKeys(
  context: Context,
  cluster: OwnCluster,
  running: readonly Member[],
): Promise<void> {
  const { removedKeys } = getExclusions(cluster);
  if (removedKeys.length === 0) return;
  const { used } = await readClusterKeys(cluster);

  await Promise.all(
    running.map(async (member, i) => {
      const record = recorder(context, member, removedKeysStayOut.name);
      const dialler = running[(i + 1) % running.length] ?? member;
      const path = { from: dialler.node.name, to: member.node.name };
      const tryKey = async (name: string, key: Buffer, isControl: boolean): Promise<void> => {
        const [status, greeting] = await Promise.all([
          sendHandshake(member.node.url, key),
          dialler === member ? null : greetOverP2p(cluster, path, lungKeysOf(key).p2p),
        ]);
        const [wantedStatus, wantedGreeting] = isControl ? ['200', 'greeted'] : ['401', 'refused'];
        record({
          what: `HTTP with ${name}`,
          wanted: [wantedStatus],
          found: status?.toString() ?? null,
          isControl,
        });
        record({ what: `libp2p with ${name}`, wanted: [wantedGreeting], found: greeting, isControl });
      };

      // The current key is the control, because a node that refuses everybody proves nothing.
      await Promise.all([
        tryKey('the current key', used, true),
        ...removedKeys.map((key, index) => tryKey(`removed key ${index + 1}`, key, false)),
      ]);
    }),
  );
}
