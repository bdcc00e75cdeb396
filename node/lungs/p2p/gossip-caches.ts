/**
 * gossipsub expires message ids by the wall clock, oldest first, and stops at the first that is still valid. After the
 * clock is set back, that id would keep all later ones until the clock has caught up. So the caches are emptied then.
 * A message may arrive twice as a result, which is harmless.
 *
 * @see @chainsafe/libp2p-gossipsub, `utils/time-cache.ts` and `score/message-deliveries.ts`
 */
import type { Stack } from './types.ts';

/** The private members of gossipsub that hold message ids. */
interface Caches {
  readonly seenCache: { clear(): void };
  readonly publishedMessageIds: { clear(): void };
  readonly score: { readonly deliveryRecords: { clear(): void } };
}

export function clearCachesWhenClockGoesBack({ services: { gossip } }: Stack): void {
  const { seenCache, publishedMessageIds, score } = gossip as unknown as Caches;
  // gossipsub reads the system's clock, not the node's.
  let lastMs = Date.now();
  gossip.addEventListener('gossipsub:heartbeat', () => {
    const nowMs = Date.now();
    if (nowMs < lastMs)
      for (const cache of [seenCache, publishedMessageIds, score.deliveryRecords]) cache.clear();
    lastMs = nowMs;
  });
}
