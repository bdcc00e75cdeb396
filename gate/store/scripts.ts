/**
 * Defines scripts, which are short sequences of calls to the store. They create situations that the random operations
 * of ./generator.ts create too rarely.
 *
 * Each execution of a script has keys of its own, which nothing changes afterwards, so the final state shows the result
 * of every execution. Scripts do not check their responses. The checkers in ./model/ evaluate the recorded calls.
 */
import { LONG_TTL_MS } from './generator.ts';
import { Abandoned } from './session.ts';
import type { Session } from './session.ts';

/** A script throws `Abandoned` if it could not create the situation that its checker needs. */
export type Script = (session: Session) => Promise<void>;

const SHORT_TTL_MS = 1_000;

/** The scripts by name. The name is also the start of the script's keys. */
export const SCRIPTS: Readonly<Record<string, Script>> = {
  'life/': exerciseKeyLifecycle,
  'batch/': exerciseBatches,
  'expiry/': exerciseExpiry,
  'claim/': provokeConflicts,
  'list/': exerciseListings,
};

/** Takes one key from its first write to its delete. */
async function exerciseKeyLifecycle(session: Session): Promise<void> {
  const { here, there } = session;
  const key = session.key();
  const firstWrite = await session.put(here, key, { w: 'majority' });

  // Two conditional writes race on the same node, so one of them expects an outdated version.
  await session.together([
    session.tryPut(here, key, { over: firstWrite }),
    session.tryPut(here, key, { over: firstWrite }),
  ]);
  await session.prove(here, key);
  await session.pause();

  const deleteResult = await session.delete(here, key, { w: 'all' });
  if (deleteResult === 'fail') throw new Abandoned();
  await session.prove(there, key);
}

/** Writes one valid and one invalid batch, and reads in ways that would reveal a partly applied batch. */
async function exerciseBatches(session: Session): Promise<void> {
  const { here, prefix } = session;

  // Three keys fit on one page of a listing. A page is a consistent snapshot, so it must have all three keys or none.
  const keys = ['a', 'b', 'c'].map((name) => session.key(name));
  const [validBatchResult] = await session.together<unknown>([
    session.batch(here, keys),
    session.list(here, { prefix }, keys),
  ]);

  // The node must refuse this whole batch, because the batch deletes a key that has no value.
  await session.batch(here, [session.key('d')], { deleted: [session.key('e')] });
  await session.pause();

  await session.list(here, { prefix, end: session.key('d') }, keys);
  await session.get(here, session.key('d'));
  if (validBatchResult === 'fail') throw new Abandoned();
}

/** Writes a value that outlives the run, a value that is replaced before it expires, and a value that expires. */
async function exerciseExpiry(session: Session): Promise<void> {
  const { here } = session;
  await session.put(here, session.key('long'), { ttlMs: LONG_TTL_MS });

  await session.put(here, session.key('renewed'), { ttlMs: SHORT_TTL_MS });
  await session.put(here, session.key('renewed'));

  // This value is read shortly before it expires.
  await session.put(here, session.key(), { ttlMs: SHORT_TTL_MS });
  await session.pause(0.8 * SHORT_TTL_MS);
  await session.get(here, session.key());
}

/**
 * Sends the same conditional write to several nodes at once. If two nodes accept that write, neither node had seen the
 * other's write. This creates a provable conflict without a network partition.
 */
async function provokeConflicts(session: Session): Promise<void> {
  const { here, nodes } = session;
  const newKey = session.key();
  const existingKey = session.key('old');
  const firstWrite = await session.put(here, existingKey);

  const createResults = await session.together(
    nodes.map((member) => session.tryPut(member, newKey, { over: null })),
  );
  await session.pause();
  await session.together(nodes.map((member) => session.tryPut(member, existingKey, { over: firstWrite })));
  await session.prove(here, newKey);

  const acceptedCount = createResults.filter((result) => result !== 'fail').length;
  if (acceptedCount < 2) throw new Abandoned();
}

/** Lists keys by prefix, by range and in reverse, and deletes keys by prefix. */
async function exerciseListings(session: Session): Promise<void> {
  const { here, there, prefix } = session;

  // `b` must not be treated as a key under the prefix `b/`. The last two keys are in UTF-8 order, which is the opposite
  // of their order in UTF-16.
  const keys = ['a', 'b', 'b/1', 'b/2', 'c d', '\uFFFD', '😀'].map((name) => session.key(name));
  const batchResult = await session.batch(here, keys);
  if (batchResult === 'fail') throw new Abandoned();

  await session.list(here, { prefix }, keys);
  await session.pause();

  const keysInRange = keys.slice(1, -1);
  await session.list(there, { start: session.key('b'), end: session.key('😀') }, keysInRange);

  const keysUnderSubprefix = keys.slice(2, 4);
  await session.deletePrefix(here, session.key('b/'), keysUnderSubprefix);
  await session.list(here, { prefix, reverse: true }, keys.toReversed());
}
