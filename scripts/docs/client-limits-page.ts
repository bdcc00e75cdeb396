/**
 * Generates docs/reference/client-limits.md, which lists how much of a node's resources clients may use. The figures
 * come from the table with which the node enforces the limits. In that table, each limited resource is called a pool.
 */
import { getPoolShares, resolveClientLimits, type PoolName } from '../../node/http/admission/limits.ts';
import { IDEMPOTENCY_DEFAULTS } from '../../node/http/routes/idempotency-cache.ts';
import { formatPage, formatTable } from './markdown.ts';

const BYTES_PER_MIB = 1_048_576;

interface PoolDescription {
  /** What the pool limits. */
  readonly subject: string;
  readonly unit: 'count' | 'bytes';
  /** What happens when the pool is full. If omitted, the request waits in the pool's queue, or gets the status 503. */
  readonly whenFull?: string;
}

/** Describes each pool. The type requires an entry for every pool, so that no limit remains undocumented. */
const POOL_DESCRIPTIONS: Readonly<Record<PoolName, PoolDescription>> = {
  requests: {
    subject: 'requests in progress, including streams, long polls and grouped writes',
    unit: 'count',
  },
  longPolls: { subject: 'long polls (`wait=`)', unit: 'count', whenFull: 'The node responds at once.' },
  eventStreams: { subject: 'clients of `/api/lattice/events` (`AETHEL_EVENT_STREAMS_MAX`)', unit: 'count' },
  watchers: { subject: 'clients of `/api/lattice/watch` (`AETHEL_WATCHERS_MAX`)', unit: 'count' },
  proofs: { subject: 'proofs in progress', unit: 'count' },
  pipelined: { subject: 'pipelined requests', unit: 'bytes', whenFull: 'The connection is closed.' },
  uploads: { subject: 'request bodies above 4 KiB', unit: 'bytes' },
  groups: { subject: 'bodies of groups of writes above 4 KiB', unit: 'bytes' },
  largeWrites: { subject: 'large writes in progress', unit: 'bytes' },
  smallWrites: { subject: 'small writes in progress', unit: 'bytes' },
  pages: { subject: 'pages of listings', unit: 'bytes' },
  unsent: {
    subject: 'responses that clients have not read',
    unit: 'bytes',
    whenFull: 'The clients with the oldest responses are disconnected.',
  },
};

export function formatClientLimitsPage(): string {
  const { maxConnections, pools } = resolveClientLimits({});
  const { maxKeys, maxBytes, retentionMs } = IDEMPOTENCY_DEFAULTS;

  const rows = Object.entries(POOL_DESCRIPTIONS).map(([name, description]) => {
    const pool = pools[name as PoolName];
    // `perOwner` is the most that one client may use, and `reserved` is the part that is kept for operators.
    const { perOwner, reserved } = getPoolShares(pool);
    const formatAmount = (amount: number): string =>
      description.unit === 'bytes' ? `${amount / BYTES_PER_MIB} MiB` : String(amount);

    const reservedNote = reserved > 0 ? `, of which ${reserved} only for operators` : '';
    const total = formatAmount(pool.capacity) + reservedNote;

    const waitSeconds = (pool.maxWaitMs ?? 0) / 1_000;
    const defaultBehaviour = pool.maxQueueLength
      ? `Up to ${pool.maxQueueLength} requests wait for ${waitSeconds} s, and then get a 503.`
      : '503';

    return [description.subject, total, formatAmount(perOwner), description.whenFull ?? defaultBehaviour];
  });

  return formatPage('Limits on clients', [
    'These limits apply to each node, and bound its memory. Only limits that name a [setting](settings.md) can ' +
      'be changed. For more capacity, add nodes. The [HTTP reference](http.md) has the limits of single requests.',
    formatTable(['what', 'in total', 'for one client', 'at the limit'], rows),
    'A client is an IPv4 address or an IPv6 /64 network; for pipelining, it is a connection. **All clients behind ' +
      'one proxy count as one.** For streams, only the total limit applies to a client with operator rights.',
    `A node keeps ${maxConnections} connections. Beyond that, each new connection closes an old connection, ` +
      `starting with idle connections. ` +
      'With a low limit on open files (`ulimit -n`), it keeps about half of that limit, and accepts fewer requests.',
    'A node sends one backup at a time. It disconnects a stream whose client reads nothing for a minute, or an event ' +
      'stream that is 1 MiB behind. A request may have 100 headers, and must arrive within 30 s.',
    `A node remembers an \`Idempotency-Key\` for ${retentionMs / 60_000} minutes. Beyond ${maxKeys} keys or ` +
      `${maxBytes / BYTES_PER_MIB} MiB of responses, it forgets the oldest keys earlier.`,
  ]);
}
