/**
 * P9: a node that starts empty while clients write denies no key of the cluster, and is not ready before it has them.
 * It is watched from its start until it is ready.
 */
import { poll } from '../../util/poll.ts';
import { ask, keyPath, recorder } from './probe.ts';
import type { FaultProbe } from './probe.ts';

/** from the last heal */
const READY_LIMIT_MS = 30_000;

export const newcomer: FaultProbe = async (play, member) => {
  const { facts, members, reachability, history, signal } = play;
  const record = recorder(play, member, 'newcomer-waits');
  const everywhere = members.map(({ node }) =>
    facts.factsOf(node.name).filter(({ seenAt }) => seenAt.size === members.length - 1),
  );
  const keys = everywhere.flatMap((own) => [...own.slice(0, 1), ...own.slice(-1)]).map(({ key }) => key);

  /** @returns whether there is nothing more to watch */
  const look = async (): Promise<true | null> => {
    const isReady = (await ask(play, member, '/ready')).status === '200';
    const found = await Promise.all(keys.map(async (key) => (await ask(play, member, keyPath(key))).status));
    if (!isReady && !found.includes('404')) return null;
    const when = isReady ? 'when it is first ready' : 'before it is ready';
    for (const [i, key] of keys.entries())
      record({
        what: `${key} ${when}`,
        wanted: isReady ? ['200'] : ['200', '503'],
        found: found[i] ?? null,
      });
    return true;
  };
  let isOver: true | null = null;
  return {
    healed: async () => {
      if (reachability.computeSnapshot(history.now()).isIsolated(member.node.name)) {
        const { status } = await ask(play, member, '/ready');
        record({
          what: '/ready while it is empty and cut off',
          wanted: ['503'],
          found: status,
          isControl: true,
        });
      }
      isOver = await look();
    },
    recovering: async () => {
      isOver ??= await poll(look, { everyMs: 20, budgetMs: READY_LIMIT_MS, signal });
      if (isOver === null) record({ what: 'GET /ready', wanted: ['200'], found: '503' });
    },
  };
};
