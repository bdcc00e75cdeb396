/** Adversaries that lie about signed commits and acknowledgements (ADR 30, 33). */
import type { RealNode } from '../../cluster/open.ts';
import type { ProofDocument } from '../../../node/protocol/state/proof/proof-document.ts';
import type { Adversary } from './adversary.ts';
import { ViolationError, HONEST, LIARS, STATE, UnprovenError, type Arena } from './arena.ts';

/** Each is a commit of its own, so the liar omits every second one. */
const MISSED = ['missed/0', 'missed/1', 'missed/2', 'missed/3'];

export const AGAINST_COMMITS: readonly Adversary[] = [
  {
    name: 'forges-path',
    tries: 'A member sends a record with a genuine signature and a wrong hash in its path.',
    weakness: [{ point: 'check-signature', code: () => 'return true;' }],
    async attack(arena) {
      await arena.joinLiar('forges-path', HONEST);
      await untilRefused(arena, 'path');
    },
  },
  {
    name: 'miscounts',
    tries: 'A member signs a commit of three records, and says that it has four.',
    weakness: [{ point: 'check-signature', code: () => 'return true;' }],
    async attack(arena) {
      await arena.joinLiar('miscounts', HONEST);
      await untilRefused(arena, 'count');
    },
  },
  {
    name: 'reorders',
    tries: 'A member signs a chain of commits that runs backwards and forks.',
    // Nodes do not check `previous`, because a restored backup forks the chain too.
    weakness: [],
    async attack(arena) {
      await arena.joinLiar('reorders');
      const oldest = await untilCommit(arena, 'chain/0');
      const middle = await untilCommit(arena, 'chain/1');
      const newest = await untilCommit(arena, 'chain/2');
      if (oldest.previous !== newest.hash || middle.previous !== newest.hash)
        throw new UnprovenError('never seen: two older commits follow the newest');
      await demandEverywhere(arena, [`${LIARS}chain/0`, `${LIARS}chain/1`, `${LIARS}chain/2`]);
      for (const node of arena.honest)
        if ((await arena.get(node, `${LIARS}chain`)).body['value'] !== 2)
          throw new ViolationError(`${node.name} shows a value that was overwritten`);
    },
  },
  {
    name: 'withholds',
    tries: 'A member claims three commits. It sends one to nobody, and shows another to one member only.',
    // Nodes do not wait for the commit that `previous` names.
    weakness: [],
    async attack(arena) {
      await arena.joinLiar('withholds');
      const confided = await untilCommit(arena, 'confided');
      const last = await untilCommit(arena, 'public');
      if (last.previous !== confided.hash || /^0+$/.test(confided.previous))
        throw new UnprovenError('never seen: a chain whose first commit is missing');
      await demandEverywhere(arena, [`${LIARS}confided`, `${LIARS}public`]);
      for (const node of arena.honest)
        if (await has(arena, node, `${LIARS}withheld`))
          throw new UnprovenError(`${node.name} got the withheld commit`);
    },
  },
  {
    name: 'omits',
    tries: 'A member serves only some commits of another author to a node that was away, and claims all.',
    // The node adopts the vector of a member that it has asked, and refuses the records in its own vector.
    weakness: [
      {
        point: 'session-response',
        code: (it) =>
          `${it} if (response.type === 'missing' && response.vector) replica.vector.join(response.vector);`,
      },
      {
        point: 'covered-stays-covered',
        code: (it) => `if (this.#vector.has(record.dot)) return 'covered'; ${it}`,
      },
    ],
    async attack(arena) {
      const [author, witness, away] = arena.honest;
      const liar = await arena.joinLiar('omits');
      await arena.untilCounted(HONEST + 1);
      await away.stop();
      for (const key of MISSED) await arena.put(author, key);
      const countOn = async (node: RealNode): Promise<number> =>
        (await Promise.all(MISSED.map((key) => has(arena, node, key)))).filter(Boolean).length;
      await arena.until('the liar has all commits', async () => (await countOn(liar)) === MISSED.length);
      await Promise.all([author.freeze(), witness.freeze()]);
      try {
        await away.start();
        await arena.until('the liar serves some commits, and the node has asked for the others', async () => {
          const hasAsked = (await arena.metric(away, 'aethel_reconciliations_total')) > 0;
          return hasAsked && ![0, MISSED.length].includes(await countOn(away));
        });
      } finally {
        await Promise.all([author.thaw(), witness.thaw()]);
      }
      await demandEverywhere(arena, MISSED);
    },
  },
  {
    name: 'replays',
    tries: 'A member answers every write with the acknowledgement that it signed for the first one.',
    weakness: [{ point: 'check-acknowledgement', code: () => 'if (false) {' }],
    async attack(arena) {
      const [writer] = arena.honest;
      await arena.joinLiar('replays');
      await arena.untilCounted(HONEST + 1);
      let accepted = 0;
      await arena.until('a write waits in vain for the liar', async () => {
        const { status } = await arena.put(writer, 'again', 'all');
        if (status < 300) accepted += 1;
        if (accepted > 1) throw new ViolationError('one acknowledgement counts for two writes');
        return status === 504 && (await writer.readLogs()).includes('bad_acknowledgement');
      });
    },
  },
];

/**
 * Waits until each node has a genuine record and has refused a forged one.
 * @throws ViolationError if it shows a forged one
 */
async function untilRefused(arena: Arena, how: 'path' | 'count'): Promise<void> {
  for (const node of arena.honest)
    await arena.until(`${node.name} takes a genuine record and refuses a forged one`, async () => {
      const hasRefused = (await node.readLogs()).includes('bad_signature');
      const { body } = await arena.ask(node, 'GET', `${STATE}?entries=1&keys=1&prefix=${LIARS}${how}/`);
      const keys = body['keys'] as readonly string[];
      if (keys.some((key) => key.includes('/forged/')))
        throw new ViolationError(`${node.name} shows a record with a forged ${how}`);
      return hasRefused && keys.length > 0;
    });
}

/** Waits until any honest node has this key of the liar. @returns its commit's hash and `previous`, in hex */
async function untilCommit(arena: Arena, name: string): Promise<{ hash: string; previous: string }> {
  const path = `${STATE}/${encodeURIComponent(LIARS + name)}?proof=1`;
  let proven = '';
  await arena.until(`the key ${name} arrives`, async () => {
    const answers = await Promise.all(arena.honest.map((node) => arena.ask(node, 'GET', path)));
    const proof = answers.find(({ status }) => status === 200)?.body['proof'] as ProofDocument | undefined;
    proven = proof?.records[0] ?? '';
    return proven !== '';
  });
  // Imported late: weakened.ts loads this file before it edits the node's modules.
  const { decodeRecord, readRecordSeal, getSignedStatement } =
    await import('../../../node/protocol/state/record.ts');
  const { hashCommitStatement } = await import('../../../node/protocol/state/log/commit.ts');
  const record = decodeRecord(Buffer.from(proven, 'base64'));
  return {
    hash: Buffer.from(hashCommitStatement(getSignedStatement(record).message)).toString('hex'),
    previous: Buffer.from(readRecordSeal(record).previousHash).toString('hex'),
  };
}

async function demandEverywhere(arena: Arena, keys: readonly string[]): Promise<void> {
  for (const node of arena.honest)
    for (const key of keys) await arena.demand(`${node.name} gets ${key}`, () => has(arena, node, key));
}

async function has(arena: Arena, node: RealNode, key: string): Promise<boolean> {
  return (await arena.get(node, key)).status === 200;
}
