/**
 * Short sequences of calls for what generated operations (generator.ts) do too rarely. Each run of a script has keys of
 * its own, and leaves them alone afterwards, so the final state shows the result of every run. Scripts expect nothing:
 * the model judges.
 */
import { LONG_TTL_MS } from './generator.ts';
import { Abandoned } from './session.ts';
import type { Session } from './session.ts';

const SHORT_TTL_MS = 1_000;

/** By the prefix of their keys. A script throws Abandoned unless it has done what its checker needs. */
export const SCRIPTS: Readonly<Record<string, (run: Session) => Promise<void>>> = {
  /** One key from its first write to its delete. Two swaps race on one node, so one of them has a stale version. */
  async 'life/'(run) {
    const [{ here, there }, key] = [run, run.key()];
    const over = await run.put(here, key, { w: 'majority' });
    await run.together([run.tryPut(here, key, { over }), run.tryPut(here, key, { over })]);
    await run.prove(here, key);
    await run.pause();
    if ((await run.delete(here, key, { w: 'all' })) === 'fail') throw new Abandoned();
    await run.prove(there, key);
  },

  /** The second is refused: it deletes a key that has no value. Three keys fit on one page, which shows one moment. */
  async 'batch/'(run) {
    const { here, prefix } = run;
    const keys = ['a', 'b', 'c'].map((name) => run.key(name));
    const [first] = await run.together<unknown>([run.batch(here, keys), run.list(here, { prefix }, keys)]);
    await run.batch(here, [run.key('d')], { deleted: [run.key('e')] });
    await run.pause();
    await run.list(here, { prefix, end: run.key('d') }, keys);
    await run.get(here, run.key('d'));
    if (first === 'fail') throw new Abandoned();
  },

  /** One value expires, one outlives the run, and one is replaced in time by a value that never expires. */
  async 'expiry/'(run) {
    const { here } = run;
    await run.put(here, run.key('long'), { ttlMs: LONG_TTL_MS });
    await run.put(here, run.key('renewed'), { ttlMs: SHORT_TTL_MS });
    await run.put(here, run.key('renewed'));
    await run.put(here, run.key(), { ttlMs: SHORT_TTL_MS });
    await run.pause(0.8 * SHORT_TTL_MS);
    await run.get(here, run.key());
  },

  /**
   * If two nodes both find a key without a value, or with the same old one, neither write knew the other: a conflict
   * without a partition.
   */
  async 'claim/'(run) {
    const over = await run.put(run.here, run.key('old'));
    const claims = await run.together(run.nodes.map((node) => run.tryPut(node, run.key(), { over: null })));
    await run.pause();
    await run.together(run.nodes.map((node) => run.tryPut(node, run.key('old'), { over })));
    await run.prove(run.here, run.key());
    if (claims.filter((claim) => claim !== 'fail').length < 2) throw new Abandoned();
  },

  /** `b` is no key under the prefix `b/`, and the last two keys have the opposite order in UTF-16. */
  async 'list/'(run) {
    const { here, there, prefix } = run;
    const keys = ['a', 'b', 'b/1', 'b/2', 'c d', '\uFFFD', '😀'].map((name) => run.key(name));
    if ((await run.batch(here, keys)) === 'fail') throw new Abandoned();
    await run.list(here, { prefix }, keys);
    await run.pause();
    await run.list(there, { start: run.key('b'), end: run.key('😀') }, keys.slice(1, -1));
    await run.deletePrefix(here, run.key('b/'), keys.slice(2, 4));
    await run.list(here, { prefix, reverse: true }, keys.toReversed());
  },
};
