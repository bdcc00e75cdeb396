/** What the machine gives a node: a clock, processors, addresses and names. */
import { lookup, Resolver } from 'node:dns/promises';
import { availableParallelism, networkInterfaces } from 'node:os';
import type { Clock } from '../ports.ts';

/** The real clock and timers. */
export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
};

/** Three threads verify about as many signatures as the node's own thread can merge. */
const VERIFYING_THREADS_MAX = 3;

/** One processor stays free for the node's own thread. */
export function verifyingThreads(): number {
  return Math.min(Math.max(1, availableParallelism() - 1), VERIFYING_THREADS_MAX);
}

/** The IP addresses of all interfaces, the loopback included. */
export function ownAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((list) => list?.map(({ address }) => address) ?? []);
}

/** All IP addresses of a name, by the system's resolver. Rejects if the name does not resolve. */
export async function addressesOf(name: string): Promise<readonly string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address);
}

/** Asks the DNS server. `reverse` would read /etc/hosts first, which names the container only. */
export function namesOf(address: string): Promise<readonly string[]> {
  return new Resolver().resolvePtr(`${address.split('.').toReversed().join('.')}.in-addr.arpa`);
}
