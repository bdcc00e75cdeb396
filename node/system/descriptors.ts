/**
 * Checks at start-up whether the process may open enough files, and computes how many client connections that limit
 * allows. Without a free file descriptor, a node can open neither its database nor a thread, and the libraries that it
 * uses crash without an explanation.
 */
import { readFileSync } from 'node:fs';

/**
 * The number of file descriptors that a node needs for itself. A node that runs alone has 29 descriptors open, or 36
 * while it runs its worker threads and handles writes (`ls /proc/<pid>/fd | wc -l`). Each other member of the cluster
 * takes about 3 more, and start-up briefly opens a few more.
 */
const MIN_DESCRIPTORS = 64;
const MIN_CLIENT_CONNECTIONS = 16;

/**
 * Checks that the process may open enough files to run a node.
 *
 * @returns a one-line message for the operator if the limit is too low, or null if the limit is sufficient
 */
export function findDescriptorShortage(limit = readDescriptorLimit()): string | null {
  if (limit >= MIN_DESCRIPTORS) return null;

  const remedy =
    'Raise the limit with ulimit -n, with LimitNOFILE= in systemd, or with ulimits.nofile in Docker Compose';
  return (
    `the limit on open file descriptors is ${limit}, but a node needs about ${MIN_DESCRIPTORS}, plus 3 for each ` +
    `other cluster member. ${remedy}`
  );
}

/**
 * Returns how many client connections the node may keep open. Clients get half of the descriptors that the node does
 * not need for itself. The other half is left for the database and for connections to other members of the cluster.
 */
export function computeMaxClientConnections(limit = readDescriptorLimit()): number {
  const spareDescriptors = limit - MIN_DESCRIPTORS;
  return Math.max(MIN_CLIENT_CONNECTIONS, Math.floor(spareDescriptors / 2));
}

/**
 * Returns the process's soft limit on open files, or infinity if the limit is unknown. There is no need to read the
 * hard limit, because Node.js raises the soft limit to the hard limit when it starts.
 */
function readDescriptorLimit(): number {
  try {
    const processLimits = readFileSync('/proc/self/limits', 'utf8');
    const softLimit = /^Max open files\s+(\d+)/m.exec(processLimits)?.[1];
    return softLimit === undefined ? Number.POSITIVE_INFINITY : Number(softLimit);
  } catch {
    // The file /proc/self/limits exists only on Linux.
    return Number.POSITIVE_INFINITY;
  }
}
