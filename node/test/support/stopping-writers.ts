/**
 * A program: forty clients write with a condition, and stop the first node in the middle of it. Each client ends when
 * another node has taken a write. Prints their errors as a JSON array.
 *
 * It runs outside jest, whose workers can pause for seconds to collect garbage. That is longer than a node may wait.
 */
import { LatticeClient, type WriteOptions } from '../../../client/index.ts';

export interface Orders {
  readonly endpoints: readonly string[];
  /** of the node at the first endpoint */
  readonly pid: number;
  readonly options: WriteOptions;
  /** how long all clients freeze soon after the signal */
  readonly pauseMs: number;
}

const CLIENTS = 40;
const REQUESTS_BEFORE_SIGNAL = 10 * CLIENTS;
const REQUESTS_BEFORE_PAUSE = REQUESTS_BEFORE_SIGNAL + CLIENTS / 2;

const { endpoints, pid, options, pauseMs } = JSON.parse(process.argv[2] ?? '') as Orders;
let requests = 0;

function countRequest(): void {
  requests += 1;
  if (requests === REQUESTS_BEFORE_SIGNAL) process.kill(pid, 'SIGTERM');
  if (requests === REQUESTS_BEFORE_PAUSE)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
}

async function writeUntilMoved(name: number): Promise<void> {
  let answeredBy = '';
  const client = new LatticeClient({
    endpoints,
    callMs: 15_000,
    async fetch(url, init) {
      countRequest();
      const response = await fetch(url, init);
      answeredBy = new URL(response.url).origin;
      return response;
    },
  });
  for (let n = 0; ; n += 1) {
    await client.put(`${name}/${n}`, n, { ...options, ifNoneMatch: '*' });
    if (requests > REQUESTS_BEFORE_PAUSE && answeredBy !== endpoints[0]) return;
  }
}

const ends = await Promise.allSettled(Array.from({ length: CLIENTS }, (_, i) => writeUntilMoved(i)));
process.stdout.write(
  JSON.stringify(ends.flatMap((end) => (end.status === 'rejected' ? String(end.reason) : []))),
);
