/**
 * Decides which node of a pair dials first when both are overloaded. If both dialled at once, they would pay for two
 * handshakes and keep one. Each knows both addresses: it dials the other's and listens on its own. A hash of the two
 * decides, so that every node dials half of the others and waits for the other half.
 *
 * Behind address translation or a name, the two nodes may see different addresses and disagree. Then both dial at once,
 * as they would without this rule, or both wait for the length of the head start.
 */
import { isLoopback } from './multiaddrs.ts';

/**
 * @param own endpoints at which this node listens
 * @returns whether the node at `endpoint` should dial this one first
 */
export function goesSecond(own: readonly string[], endpoint: string): boolean {
  const [here, ...others] = own.filter((each) => isLoopback(each) === isLoopback(endpoint));
  if (here === undefined || others.length > 0 || here === endpoint) return false;
  const [lesser, greater] = here < endpoint ? [here, endpoint] : [endpoint, here];
  const isLessers = hashOf(`${lesser} ${greater}`) % 2 === 0;
  return isLessers !== (here === lesser);
}

/** FNV-1a, with a final step from murmur3 that spreads the last characters over all bits. */
function hashOf(text: string): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < text.length; i += 1) hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  return (hash ^ (hash >>> 13)) >>> 0;
}
