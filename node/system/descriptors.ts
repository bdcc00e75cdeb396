/**
 * Whether the process may open enough files to start, and how many client connections that allows. Without a free file
 * descriptor a node can open neither its store nor a thread, and the libraries below it crash without an explanation.
 */
import { readFileSync } from 'node:fs';

/**
 * A lone node has 29 descriptors open, or 36 with its threads and under writes (`ls /proc/<pid>/fd | wc -l`). Each
 * member takes about 3, and start-up briefly opens a few more.
 */
const NEEDED = 64;
const CLIENTS_MIN = 16;

/** @returns a one-line message if the limit is too low, else null */
export function shortOfDescriptors(limit = descriptorLimit()): string | null {
  if (limit >= NEEDED) return null;
  const wayOut = 'raise the limit (ulimit -n, LimitNOFILE= in systemd, ulimits.nofile in compose)';
  return `file descriptors: ${limit} allowed, about ${NEEDED} needed and 3 more for each member; ${wayOut}`;
}

/** Clients get half of the descriptors that the node does not need itself. The rest is for members and the store. */
export function connectionsFor(limit = descriptorLimit()): number {
  return Math.max(CLIENTS_MIN, Math.floor((limit - NEEDED) / 2));
}

/** Node raises the soft limit to the hard one at its start. */
function descriptorLimit(): number {
  try {
    const soft = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1];
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft);
  } catch {
    // Not Linux.
    return Number.POSITIVE_INFINITY;
  }
}
