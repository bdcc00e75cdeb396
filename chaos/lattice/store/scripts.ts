/**
 * Short sequences of calls that together use the whole API. Each run of a script has keys of its own, and leaves them
 * alone afterwards, so the final state shows the result of every run. Scripts expect nothing: the model judges.
 */
import { EXPIRY_PREFIX, LARGE } from '../keys.ts';
import type { Range } from '../../../client/index.ts';
import type { Member } from '../member.ts';
import { foundOf } from './recorder.ts';
import { Abandoned } from './session.ts';
import type { Session } from './session.ts';
import { watchWhile } from './watch.ts';
import { STORE } from './calls.ts';
import type { Found } from './calls.ts';

const SHORT_TTL_MS = 1_000;
const LONG_TTL_MS = 30 * 86_400_000;

/** By the prefix of their keys. A script throws Abandoned unless it has done what its checker needs. */
export const SCRIPTS: Readonly<Record<string, (run: Session) => Promise<void>>> = {
  async 'overwrite/'(run) {
    const { here, there } = run;
    const key = await run.agedKey();
    await run.get(there, key);
    await run.put(there, key, {}, run.modules.recorder.label() + LARGE);
    await run.get(there, key);
    await run.pause();
    await run.get(here, key);
    await run.put(here, key);
    await run.pause();
    await run.get(here, key);
  },

  /** Plain writes of one key on all nodes at once. Every other conflict is resolved later. */
  async 'race/'(run) {
    await run.together(run.nodes.map((node) => run.tryPut(node, run.key())));
    await run.pause(2_000);
    await run.get(run.here, run.key());
    if (run.modules.random() < 0.5) await run.put(run.here, run.key());
  },

  async 'delete/'(run) {
    const { here, there } = run;
    const key = await run.agedKey();
    await run.get(there, key);
    if ((await run.delete(there, key)) === 'fail') throw new Abandoned();
    await run.get(there, key);
    await run.pause();
    await run.get(here, key);
    await run.pause();
    await run.get(here, key);
    await run.delete(there, key);
    if (run.modules.random() < 0.3) await run.put(here, key);
  },

  async 'all/'(run) {
    await run.put(run.here, run.key(), { w: 'all' });
    await run.together(run.nodes.map((node) => run.get(node, run.key())));
    await run.batch(run.here, [run.key('other')], { deleted: [run.key()], w: 'all' });
    await run.get(run.there, run.key());
    await run.delete(run.there, run.key('other'), { w: 'all' });
  },

  /** The second is refused: it deletes a key that has no value. Three keys fit on one page, which shows one moment. */
  async 'batch/'(run) {
    const { here, prefix } = run;
    const keys = ['a', 'b', 'c'].map((name) => run.key(name));
    const [first] = await run.together<unknown>([run.batch(here, keys), list(run, here, { prefix }, keys)]);
    await run.batch(here, [run.key('d')], { deleted: [run.key('e')] });
    await run.pause();
    await list(run, here, { prefix, end: run.key('d') }, keys);
    await run.get(here, run.key('d'));
    if (first === 'fail') throw new Abandoned();
  },

  /** One value expires, one outlives the run, and one is replaced in time by a value that never expires. */
  async [EXPIRY_PREFIX](run) {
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
    await prove(run, run.here, run.key());
    if (claims.filter((claim) => claim !== 'fail').length < 2) throw new Abandoned();
  },

  /** Two swaps race on one node, so one of them has a stale version. */
  async 'swap/'(run) {
    const { here } = run;
    const over = await run.put(here, run.key(), { over: null });
    await run.pause();
    await run.together([run.tryPut(here, run.key(), { over }), run.tryPut(here, run.key(), { over })]);
    await run.tryPut(here, run.key(), { over: null });
    await run.delete(here, run.key(), { over });
    await run.get(here, run.key());
  },

  /** `b` is no key under the prefix `b/`, and the last two keys have the opposite order in UTF-16. */
  async 'list/'(run) {
    const { here, there, prefix } = run;
    const keys = ['a', 'b', 'b/1', 'b/2', 'c d', '\uFFFD', '😀'].map((name) => run.key(name));
    if ((await run.batch(here, keys)) === 'fail') throw new Abandoned();
    await list(run, here, { prefix }, keys);
    await run.pause();
    await list(run, there, { start: run.key('b'), end: run.key('😀') }, keys.slice(1, -1));
    await run.deletePrefix(here, run.key('b/'), keys.slice(2, 4));
    await list(run, here, { prefix, reverse: true }, keys.toReversed());
  },

  /** On all nodes, so that some are on the small side of any partition. */
  async 'majority/'(run) {
    await run.together(
      run.nodes.map((member) => run.put(member, run.key(member.node.name), { w: 'majority' })),
    );
  },

  async 'delete-race/'(run) {
    const key = await run.agedKey();
    await run.together<unknown>([run.tryPut(run.here, key), run.delete(run.there, key)]);
    await run.pause();
    await prove(run, run.here, key);
  },

  /** Presence, absence, and a deleted key. */
  async 'proof/'(run) {
    const { here, there } = run;
    await prove(run, here, run.key());
    await run.put(here, run.key());
    await prove(run, here, run.key());
    await run.pause();
    await prove(run, there, run.key());
    await run.delete(here, run.key());
    await prove(run, here, run.key());
  },

  /** One key is in the snapshot, one comes from another node, and one changes twice. */
  async 'watch/'(run) {
    const { here, there } = run;
    const [early, remote, local] = [run.key('early'), run.key('remote'), run.key('local')];
    if (here.client.http === null) return;
    await run.put(here, early);
    await watchWhile(run, here.client.http, [early, remote, local], async () => {
      await run.put(there, remote);
      await run.put(here, local);
      await run.pause();
      await run.delete(here, local);
      await run.get(here, remote);
    });
  },
};

/** @param keys all that were written in the range, in the order in which it lists them */
function list(run: Session, member: Member, range: Range, keys: readonly string[]) {
  return run.call(member, STORE.list, { keys }, async ({ store }) => {
    const listed: [string, Found][] = [];
    // One entry too many shows the fault, and a listing that never ends must not hang the lab.
    for await (const entry of store.list(range))
      if (listed.push([entry.key, foundOf(entry)]) > keys.length) break;
    return { listed };
  });
}

function prove(run: Session, member: Member, key: string) {
  return run.call(member, STORE.prove, { key }, async () => {
    const { entry, proof } = await member.client.prove(key);
    const { peer_id: signer } = await member.client.status();
    return { found: foundOf(entry), proof, signer };
  });
}
