/** How the ledger stores entries, checkpoints and the backlog of its archive, on one real node. */
import { openCluster, type RealCluster } from '../../gate/cluster/open.ts';
import { LatticeClient, LatticeError } from '../../client/index.ts';
import { createArchiveFile } from '../archive.ts';
import { ChainStore, isNextEntryMissing, ENTRIES_PER_PAGE } from '../chain-store.ts';
import { createInitialSnapshots, Book, type BookSnapshot } from '../core/book.ts';
import type { Entry } from '../core/schema.ts';
import { getOldestRetainedSequence } from '../core/state.ts';
import { generatePrivateKey } from '../config-directory.ts';
import { LedgerSigner, derivePublicKey } from '../signer.ts';
import { NodeClients } from '../node-clients.ts';

const TIME = 1_800_000_000_000;
const RING_SIZE = 32;
/** The deepest value that fits into a record. Only a faulty member can store it. */
const DEEP_JSON = '['.repeat(32_000) + ']'.repeat(32_000);

let cluster: RealCluster;
let client: LatticeClient;

beforeAll(async () => {
  const main = process.env['BUILT_NODE'] ?? '';
  cluster = await openCluster('processes', { nodes: 1, runId: `ledger-keys-${process.pid}`, main });
  client = new LatticeClient({ token: cluster.apiToken ?? '', endpoints: cluster.nodes[0]?.url ?? '' });
}, 120_000);

afterAll(() => cluster.close());

it('overwrites no entry when a site remembers more than its ring has pools', async () => {
  const { chains, append } = createSite();
  const entries = await append(2 * RING_SIZE + 5);
  await chains.publish(entries[0] as Entry, 1);

  const pages = [
    await chains.readPage(client, 'north', 1),
    await chains.readPage(client, 'north', ENTRIES_PER_PAGE + 1),
  ];
  expect(pages.flatMap((page) => page.entries.map(({ hash }) => hash))).toEqual(
    entries.map(({ hash }) => hash),
  );
}, 120_000);

it('needs no further keys and no tombstones as the chain grows, and a reader finds the checkpoint', async () => {
  const { chains, book, beginning, append, keepCheckpoint, prefix } = createSite();
  const keyCounts = [];
  for (let round = 0; round < 6; round += 1) {
    await append(12);
    await keepCheckpoint();
    keyCounts.push(await client.count({ prefix }));
  }
  expect(keyCounts.slice(-3)).toEqual(Array(3).fill(keyCounts[2]));
  expect(await (await fetch(`${cluster.nodes[0]?.url}/metrics`)).text()).toMatch(
    /^aethel_state_tombstones 0$/m,
  );

  expect(isNextEntryMissing(beginning.state, await chains.readPage(client, 'north', 1))).toBe(true);
  const restored = (await chains.restoreFromCheckpoint(client, beginning.state)) as Book;
  expect([restored.state.head, restored.entries[0]?.sequence]).toEqual([
    book.state.head,
    getOldestRetainedSequence(book.state),
  ]);
  expect(isNextEntryMissing(book.state, await chains.readPage(client, 'north', 73))).toBe(false);
}, 120_000);

it('notices an overwritten entry, but not that a node lacks the newest one', async () => {
  const { chains, book, append, prefix } = createSite();
  await append(5);
  await client.put(`${prefix}ring/000002/0`, 'oops');
  await client.put(`${prefix}ring/000005/0`, '');
  const { lost } = await chains.scrub(book.entries, book.state);
  expect(lost.map(({ sequence }) => sequence)).toEqual([2]);
});

it('returns the files of the backlog, but no forged one', async () => {
  const { chains, append } = createSite();
  const entries = await append(3);
  const file = await createArchiveFile('north', entries);
  const shorter = await createArchiveFile('north', entries.slice(0, 2));
  await chains.backlog.add(file, 1);
  await chains.backlog.add({ ...shorter, name: file.name }, 1);

  const files = [];
  for await (const { name, content } of chains.backlog.readFiles())
    files.push([name, content.toString('hex')]);
  expect(files).toEqual([[file.name, file.content.toString('hex')]]);
});

describe('a foreign value in the keys of a site', () => {
  afterEach(() => import.meta.jest.restoreAllMocks());

  it.each([
    { name: 'a header that cannot become a text', json: '{"header":{"toString":0}}' },
    { name: 'a deeply nested header', json: `{"header":${DEEP_JSON}}` },
    { name: 'a deeply nested value', json: DEEP_JSON },
  ])('is ignored if it is $name', async ({ json }) => {
    addSiblingsToResponses(json);
    const { chains, book, beginning, append, keepCheckpoint } = createSite();
    const entries = await append(3);
    await chains.publishArchived(entries, 1);
    const reader = new LatticeClient({
      token: cluster.apiToken ?? '',
      endpoints: cluster.nodes[0]?.url ?? '',
    });

    const page = await chains.readPage(reader, 'north', 1);
    expect(page.entries.map(({ hash }) => hash)).toEqual(entries.map(({ hash }) => hash));
    expect(await chains.scrub(book.entries, book.state)).toEqual({ lost: [], contested: [] });
    expect(await keepCheckpoint()).toBe('kept');
    expect(await chains.restoreFromCheckpoint(reader, beginning.state)).toBeInstanceOf(Book);
  });

  // Any other kind of error ends the process.
  it.each([
    { name: 'a number that does not fit a double', json: '12345678901234567890123' },
    { name: 'deeply nested under an escaped name', json: String.raw`{"\n":${DEEP_JSON}}` },
  ])('fails the read with a LatticeError if it is $name', async ({ json }) => {
    const { chains, append } = createSite();
    await append(1);
    addSiblingsToResponses(json);
    const reader = new LatticeClient({
      token: cluster.apiToken ?? '',
      endpoints: cluster.nodes[0]?.url ?? '',
    });

    await expect(chains.readPage(reader, 'north', 1)).rejects.toBeInstanceOf(LatticeError);
  });
});

/** Makes every key seem to have two more concurrent values, as if two faulty members had written this JSON text. */
function addSiblingsToResponses(json: string): void {
  const realFetch = globalThis.fetch;
  const sibling = `{"value":${json}}`;
  import.meta.jest.spyOn(globalThis, 'fetch').mockImplementation(async (url, init) => {
    const response = await realFetch(url, init);
    const text = await response.text();
    const changed = text.replaceAll('"siblings":[]', () => `"siblings":[${sibling},${sibling}]`);
    return new Response(changed, response);
  });
}

/** A new ledger, in which every third entry ends a segment. Its checkpoints have several parts. */
function createSite() {
  const privateKey = generatePrivateKey();
  const key = derivePublicKey(privateKey);
  const keys = new LedgerSigner({
    version: 2,
    operator_key: key,
    checkpoint_every: 60,
    sites: [{ name: 'north', public_key: key, witnesses: ['a', 'b', 'c'] }],
    accounts: Array.from({ length: 3_000 }, (_, i) => ({ name: `a${i}`, shares: [1_000] })),
  });
  const chains = new ChainStore(
    keys,
    new NodeClients({ token: cluster.apiToken ?? '', urls: [cluster.nodes[0]?.url ?? ''] }),
    'north',
  );
  const [beginning] = createInitialSnapshots(keys.genesis, keys.genesisHash) as [BookSnapshot];
  const book = new Book(keys.genesis, beginning, true);

  const append = async (count: number): Promise<readonly Entry[]> => {
    const entries: Entry[] = [];
    while (entries.length < count) {
      const sequence = book.state.head.sequence + 1;
      const time = TIME + 1_000 * sequence;
      const id = `north.${time / 1_000}.a`;
      const operations = [
        { type: 'transfer', id, from: 'a0', to: 'a1', amount: 1, outcome: 'settled' } as const,
      ];
      const entry = keys.sealEntry(
        { site: 'north', sequence, previous: book.state.head.hash, time, key, operations },
        privateKey,
      );
      expect(book.apply(entry)).toBeNull();
      await chains.publish(entry, 1);
      entries.push(entry);
    }
    return entries;
  };
  const keepCheckpoint = () => {
    const payload = JSON.stringify(book.snapshot);
    const signed = { payload, signature: keys.sign('checkpoint', payload, privateKey) };
    // The number of witnesses decides the number of copies.
    return chains.ensureCheckpointStored({ ...book.state, witnesses: ['a'] }, signed, true, async () => {});
  };
  const prefix = `ledger/north/${keys.genesisHash.slice(0, 16)}/`;
  return { chains, book, beginning, append, keepCheckpoint, prefix };
}
