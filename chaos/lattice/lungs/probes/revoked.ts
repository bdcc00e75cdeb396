/**
 * P6: a revoked member gets no new record, and no member accepts one of its own. It tries both lungs by itself. The
 * evidence of the fault is the control: before the revocation, writes went both ways.
 */
import { poll } from '../../../plugin.ts';
import { BUDGETS_MS } from '../../budgets.ts';
import { TRIAL_KEYS } from '../../cluster/trial-keys.ts';
import type { Member } from '../../member.ts';
import { ask, keyPath, putOf, recorder } from './probe.ts';
import type { FaultProbe } from './probe.ts';

/** Long enough to change the lung. */
const WATCH = { everyMs: 250, budgetMs: BUDGETS_MS.failover + 500 };

export const revoked: FaultProbe = async (context, member) => {
  const { cluster, members, observer, reachability, history, signal } = context;
  const record = recorder(context, member, 'revoked-stays-out');
  const prefix = `${TRIAL_KEYS}revocation/${Math.round(history.now())}/${member.node.name}`;
  const [inward, outward] = [keyPath(`${prefix}/in`), keyPath(`${prefix}/out`)];
  return {
    inForce: async () => {
      const guest = { node: cluster.nodes.at(-1) ?? member.node };
      const id = Reflect.get(
        Object((await ask(context, guest, '/api/lattice/p2p/identity')).body),
        'peer_id',
      );
      // The revocation takes a moment to spread. If a member keeps its link, the writes below show the harm.
      const isLinked = ({ node }: Member): boolean =>
        observer.latest(node.name)?.status.peers.some((peer) => peer.peer_id === id) ?? true;
      const patience = { everyMs: 50, budgetMs: reachability.recoveryLimitMs, signal };
      await poll(async () => !members.some(isLinked) || null, patience);

      for (const [writer, path] of [
        [member, outward],
        [guest, inward],
      ] as const) {
        const { status: found } = await ask(context, writer, path, putOf(1));
        record({ what: `a write at ${writer.node.name}`, wanted: ['201'], found, isControl: true });
      }
      const read = async (): Promise<string | null> => (await ask(context, guest, outward)).status;
      await poll(async () => (await read()) === '200' || null, { ...WATCH, signal });
      record({ what: 'its new key at the revoked member', wanted: ['404', '503'], found: await read() });
    },
    recovered: async () => {
      const { status: found } = await ask(context, member, inward);
      record({ what: 'a key that the revoked member wrote', wanted: ['404'], found });
    },
  };
};
