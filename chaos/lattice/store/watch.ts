/**
 * Watches a prefix while a script writes. At the end a marker is written at the same node. A watch has the changes in
 * the order of the node's commits, so with the marker it must have all that the node had shown before.
 */
import { LatticeError } from '../../../client/index.ts';
import type { Change } from '../../../client/index.ts';
import type { HttpCalls } from '../cluster/client.ts';
import { poll } from '../../plugin.ts';
import { labelOf } from '../keys.ts';
import { Abandoned } from './session.ts';
import type { Session } from './session.ts';
import { STORE } from './calls.ts';

const WAIT = { everyMs: 20, budgetMs: 10_000 };
/** Far more than a script causes. */
const EVENTS_MAX = 100;

/** @param keys all that the script writes */
export async function watchWhile(
  run: Session,
  http: HttpCalls,
  keys: readonly string[],
  write: () => Promise<void>,
): Promise<void> {
  const { history } = run.modules;
  const marker = run.key('marker');
  /** since the last snapshot began */
  let events: [key: string, label: string | null][] = [];
  let liveAt = Infinity;
  const add = (change: Change): void => {
    if (change.type === 'snapshot') [events, liveAt] = [[], Infinity];
    if (change.type === 'live') liveAt = history.now();
    if ('key' in change && events.length < EVENTS_MAX)
      events.push([change.key, change.type === 'put' ? labelOf(change.value) : null]);
  };
  const until = async (holds: () => boolean): Promise<boolean> =>
    (await poll(async () => holds() || run.signal.aborted || null, WAIT)) !== null && holds();

  const end = new AbortController();
  const following = (async () => {
    try {
      for await (const change of http.watch(run.prefix, end.signal)) add(change);
    } catch (error) {
      // The marker will be missing.
      if (!(error instanceof LatticeError)) throw error;
    }
  })();
  following.catch(() => undefined);
  try {
    const openedAt = history.now();
    if (await until(() => liveAt < Infinity)) await write();
    const { invokedAt } = await run.put(run.here, marker);
    const isComplete = await until(() => liveAt < Infinity && events.some(([key]) => key === marker));
    if (!isComplete && run.signal.aborted) throw new Abandoned();
    const value = { keys: [...keys, marker], openedAt };
    const call = history.invoke({ f: STORE.watch.f, value, node: run.here.node.name }, invokedAt);
    if (isComplete) call.complete('ok', { events: [...events], liveAt });
    else call.complete('fail', null, `no event for ${marker}`);
  } finally {
    end.abort();
    await following;
  }
}
