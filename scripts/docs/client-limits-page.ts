/** docs/reference/client-limits.md: how much clients may use of one node, from the table that enforces it. */
import { getPoolShares, limitsOf, type PoolName } from '../../node/http/admission/limits.ts';
import { IDEMPOTENCY_DEFAULTS } from '../../node/http/routes/idempotency-cache.ts';
import { page, table } from './markdown.ts';

const MIB = 1_048_576;

interface PoolDescription {
  readonly subject: string;
  readonly unit: 'count' | 'bytes';
  /** What happens at the limit, unless the request waits in a queue. */
  readonly excess?: string;
}

/** The type demands a row for every pool, so that no limit stays undocumented. */
const DESCRIPTIONS: Readonly<Record<PoolName, PoolDescription>> = {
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

  const rows = Object.entries(DESCRIPTIONS).map(([name, { subject, unit, excess }]) => {
    const pool = pools[name as PoolName];
    const { perOwner, reserved } = getPoolShares(pool);
    const format = (amount: number): string => (unit === 'bytes' ? `${amount / MIB} MiB` : String(amount));
    const total = format(pool.capacity) + (reserved > 0 ? `, of which ${reserved} only for operators` : '');
    const queue =
      pool.queueMax && `Up to ${pool.queueMax} requests wait for ${(pool.waitMs ?? 0) / 1_000} s. Then 503.`;
    return [subject, total, format(perOwner), excess ?? (queue || '503')];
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
      `${bytesMax / MIB} MiB of responses, it forgets the oldest ones earlier.`,
  ]);
}
