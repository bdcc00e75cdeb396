/** What a backup costs the clients that write meanwhile: one node, in turns with and without it. */
import { poll } from '../chaos/kernel/poll.ts';
import { startNodes } from './cluster/aethel.ts';
import { VALUE } from './cluster/contender.ts';
import type { Ground } from './cluster/ground.ts';
import { compareInTurns, type Player } from './cluster/turns.ts';
import type { Suite } from './suite.ts';

const ALONE = 'no backup';
/** A backup of so many records lasts longer than a turn. */
const RECORDS = 100_000;
const BATCH = 500;

export const backup: Suite = {
  name: 'backup',
  describe: 'how much a backup slows down the writes of its node',
  packages: [],
  size: { what: 'rounds', usual: 30 },
  options: {},
  bars: [{ what: 'write, during a backup', against: ALONE, limit: { atLeast: 0.9 } }],
  run: (options) => compareInTurns('write', start, options),
};

async function start(ground: Ground): Promise<readonly Player[]> {
  const used = await startNodes(ground, 1, {});
  const alone = used({ name: ALONE, about: 'only writes' });
  const [url = ''] = alone.urls;
  await fill(url);
  const during = used({ name: 'during a backup', about: 'its reader is as fast as the node' });
  return [alone, { ...during, meanwhile: () => readBackup(url) }];
}

async function fill(url: string): Promise<void> {
  for (let from = 0; from < RECORDS; from += BATCH) {
    const entries = Array.from({ length: BATCH }, (_, i) => `{"key":"old-${from + i}","value":${VALUE}}`);
    const answer = await fetch(`${url}/api/lattice/state`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: `{"entries":[${entries.join()}]}`,
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`the node refuses a batch: ${text}`);
  }
}

/** @returns a function that aborts the backup. It throws if the backup had already ended. */
async function readBackup(url: string): Promise<() => Promise<void>> {
  const route = `${url}/api/lattice/backup`;
  const reader = new AbortController();
  const { ok, status, body } = await fetch(route, { signal: reader.signal });
  if (!ok || body === null) throw new Error(`the node refuses a backup with ${status}`);
  const wasRunning = body.pipeTo(new WritableStream()).then(
    () => false,
    () => reader.signal.aborted,
  );
  return async () => {
    reader.abort();
    if (!(await wasRunning)) throw new Error('the backup ended before the turn did');
    // The node notices the abort when it sends the next page.
    const isFree = async (): Promise<true | null> => (await fetch(route, { method: 'HEAD' })).ok || null;
    if ((await poll(isFree, { everyMs: 20, budgetMs: 10_000 })) === null)
      throw new Error('the backup goes on');
  };
}
