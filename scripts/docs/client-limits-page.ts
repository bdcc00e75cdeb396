/**
 * Generates docs/reference/client-limits.md, which lists how much of a node's resources clients may use. The figures
 * come from the table with which the node enforces the limits. In that table, each limited resource is called a pool.
 */
import { getPoolShares, limitsOf, type PoolName } from '../../node/http/admission/limits.ts';
import { IDEMPOTENCY_DEFAULTS } from '../../node/http/routes/idempotency-cache.ts';
import { page, table } from './markdown.ts';

const BYTES_PER_MIB = 1_048_576;

interface PoolDescription {
  /** What the pool limits. */
  readonly subject: string;
  readonly unit: 'count' | 'bytes';
  /** What happens when the pool is full. If omitted, the request waits in the pool's queue, or gets the status 503. */
  readonly excess?: string;
}

/** Describes each pool. The type requires an entry for every pool, so that no limit remains undocumented. */
const POOL_DESCRIPTIONS: Readonly<Record<PoolName, PoolDescription>> = {
  requests: { subject: 'requests under way, including streams and long polls', unit: 'count' },
  longPolls: { subject: 'long polls (`wait=`)', unit: 'count', excess: 'The node responds at once.' },
  eventStreams: { subject: 'clients of `/api/lattice/events` (`AETHEL_EVENT_STREAMS_MAX`)', unit: 'count' },
  watchers: { subject: 'clients of `/api/lattice/watch` (`AETHEL_WATCHERS_MAX`)', unit: 'count' },
  proofs: { subject: 'proofs under way', unit: 'count' },
  pipelined: { subject: 'pipelined requests', unit: 'bytes', excess: 'The connection is closed.' },
  uploads: { subject: 'request bodies above 4 KiB', unit: 'bytes' },
  largeWrites: { subject: 'large writes under way', unit: 'bytes' },
  smallWrites: { subject: 'small writes under way', unit: 'bytes' },
  pages: { subject: 'pages of listings', unit: 'bytes' },
  unsent: {
    subject: 'responses that clients have not read',
    unit: 'bytes',
    excess: 'The oldest are disconnected.',
  },
};

export function formatClientLimitsPage(): string {
  const { connectionsMax, pools } = limitsOf({});
  const { keysMax, bytesMax, windowMs } = IDEMPOTENCY_DEFAULTS;

  const rows = Object.entries(POOL_DESCRIPTIONS).map(([name, description]) => {
    const pool = pools[name as PoolName];
    const { perOwner, reserved } = getPoolShares(pool);
    const formatAmount = (amount: number): string =>
      description.unit === 'bytes' ? `${amount / BYTES_PER_MIB} MiB` : String(amount);

    const reservedNote = reserved > 0 ? `, of which ${reserved} only for operators` : '';
    const total = formatAmount(pool.capacity) + reservedNote;

    const waitSeconds = (pool.waitMs ?? 0) / 1_000;
    const defaultBehaviour = pool.queueMax
      ? `Up to ${pool.queueMax} requests wait for ${waitSeconds} s. Then 503.`
      : '503';

    return [description.subject, total, formatAmount(perOwner), description.excess ?? defaultBehaviour];
  });

  return page('Limits on clients', [
    'These limits apply to each node, and keep its memory bounded. Only those that name a [setting](settings.md) can ' +
      'be changed; for more, add nodes. The [HTTP reference](http.md) has the limits of single requests.',
    table(['what', 'in total', 'for one client', 'at the limit'], rows),
    'A client is an IPv4 address or an IPv6 /64 network; for pipelining, it is a connection. **All clients behind ' +
      'one proxy count as one.** For streams, a client that may operate the node is held only to the total.',
    `A node keeps ${connectionsMax} connections, and then closes an old one for each new one, idle ones first. ` +
      'With a low limit on open files (`ulimit -n`), it keeps about half of that limit, and takes fewer requests.',
    'A node sends one backup at a time. It disconnects a stream whose client reads nothing for a minute, or an event ' +
      'stream that is 1 MiB behind. A request may have 100 headers, and must arrive within 30 s.',
    `A node remembers an \`Idempotency-Key\` for ${windowMs / 60_000} minutes. Beyond ${keysMax} keys or ` +
      `${bytesMax / BYTES_PER_MIB} MiB of responses, it forgets the oldest ones earlier.`,
  ]);
}
