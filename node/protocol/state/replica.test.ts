import * as fc from 'fast-check';
import { CODE_POINT } from '../../../sim/code-point.ts';
import { runToEnd } from '../cooperative-task.ts';
import { compareTimestamps } from './clock.ts';
import { CodecError } from '../codec.ts';
import { getCanonicalBytes, toStoredForm } from './stored-form.ts';
import { areContradictory, formatCommitEvidence, extractClaimFromRecord } from './log/contradiction.ts';
import { Replica, REPLICA_DEFAULTS, type WriteResult } from './replica.ts';
import { decodeRecord, trustStoredRecord, verifyRecord, type VerifiedRecord } from './record.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { volume } from '../../../chaos/test/support/volume.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const eve = testIdentity(3);

describe('replica', () => {
  it('has the same root, winners and listing as every replica with the same records', async () => {
    await fc.assert(
      fc.property(steps(), (script) => {
        const replicas = [ada, bob, eve].map(replicaOf);
        const records = play(script, replicas);
        for (const replica of replicas)
          for (const record of records.toReversed()) replica.merge(record, 1000);
        const [first, ...others] = replicas.map(seenOf);
        for (const other of others) expect(other).toEqual(first);
      }),
      { numRuns: 100 },
    );
  });

  it('is the same again after its changes were stored, in any portions, and loaded', async () => {
    await fc.assert(
      fc.property(steps(), (script) => {
        const [replica, ...others] = [ada, bob, eve].map(replicaOf);
        if (replica === undefined) return;
        const store = new Store();
        play(script, [replica, ...others], (at) => at % 3 === 0 && store.commit(replica));
        store.commit(replica);
        const loaded = store.load(replicaOf(ada));
        expect(seenOf(loaded)).toEqual(seenOf(replica));
        expect(loaded.drainChanges()).toBeNull();
        expect(seenOf(loaded)).toEqual(seenOf(rebuilt(loaded, store)));
        const [next] = recordsOf(loaded.write([{ key: 'new', value: '1' }], null, 0));
        for (const { record } of store.records()) {
          expect(next && compareTimestamps(next.stamp, record.stamp)).toBeGreaterThan(0);
          if (record.dot.author === ada.id) expect(next?.dot.sequence).toBeGreaterThan(record.dot.sequence);
        }
      }),
      { numRuns: 100 },
    );
  });

  it('keeps its trie equal to its live records, whatever happens', async () => {
    await fc.assert(
      fc.property(steps(), fc.nat(10), fc.nat(60), (script, dropAt, collectAt) => {
        const [replica, ...others] = [ada, bob, eve].map(replicaOf);
        if (replica === undefined) return;
        const store = new Store();
        play(script, [replica, ...others], (at) => {
          // As at the end of each step: what members speak of, or have, is sealed.
          replica.seal();
          const [id] = replica.trie.listRecordIds('', 1);
          if (at % 10 === dropAt && id !== undefined) replica.replacementChecker.handleReplacementClaim(id);
          if (at === collectAt) replica.collectTombstones(replica.lastSerial, Infinity, 3);
          if (at % 7 === 0) store.commit(replica);
        });
        expectTrieOfLive(replica);
        store.commit(replica);
        expectTrieOfLive(store.load(replicaOf(ada)));
      }),
      { numRuns: volume(50, 200) },
    );
  });

  it('keeps its trie equal to its live records when the store held replaced ones', () => {
    const replaced = testRecord({ author: ada });
    const newer = testRecord({
      author: ada,
      sequence: 2,
      context: [replaced.dot],
      stamp: { wallMs: 2000, counter: 0 },
    });
    const other = testRecord({ author: bob, key: 'other' });
    const records = [replaced, newer, replaced, other, other].map((record, at) => ({
      serial: at + 1,
      bytes: toStoredForm(record),
    }));
    const replica = replicaOf(ada);
    runToEnd(replica.load(null, records, null, 0));
    expect(replica.countRecords()).toBe(2);
    expectTrieOfLive(replica);
  });

  it('counts keys with a value, and records', async () => {
    await fc.assert(
      fc.property(steps(), (script) => {
        const [replica, ...others] = [ada, bob, eve].map(replicaOf);
        if (replica === undefined) return;
        play(script, [replica, ...others]);
        const listed = replica.listEntriesAfter(null, 1000);
        expect(replica.countKeys()).toBe(listed.length);
        expect(replica.trie.listRecordIds('', 1000)).toHaveLength(replica.countRecords());
        expect(
          listed.every(({ key, winner }) => replica.getKeyVersion(key) !== null && winner.value !== null),
        ).toBe(true);
      }),
      { numRuns: 100 },
    );
  });

  it('creates, replaces and deletes', () => {
    const replica = replicaOf(ada);
    const [created] = recordsOf(replica.write([{ key: 'k', value: '1' }], null, 10));
    expect(replica.get('k')).toEqual({ key: 'k', winner: created, siblings: [] });
    const replacing = replica.write([{ key: 'k', value: '2' }], null, 10);
    const [replaced] = recordsOf(replacing);
    expect(replacing).toMatchObject({ written: [{ key: 'k', version: replaced?.id, created: false }] });
    expect(created && replica.findRecord(created.id)).toBeNull();
    const [deleted] = recordsOf(replica.write([{ key: 'k', value: null }], null, 10));
    expect(replica.get('k')?.winner).toEqual(deleted);
    expect(replica.getKeyVersion('k')).toBeNull();
    expect([replica.countKeys(), replica.countRecords()]).toEqual([0, 1]);
    expect(replica.write([{ key: 'k', value: null }], null, 10)).toEqual({
      ok: false,
      reason: 'not-found',
      key: 'k',
      index: 0,
      winner: { version: deleted?.id, author: deleted?.dot.author, timestamp: 10, value: null },
    });
    expect(replica.write([{ key: 'k', value: '3' }], null, 10)).toMatchObject({
      written: [{ created: true }],
    });
  });

  it('writes nothing of a batch that would delete a missing key, and names the entry', () => {
    const replica = replicaOf(ada);
    const batch = [
      { key: 'a', value: '1' },
      { key: 'none', value: '2' },
      { key: 'b', value: '2' },
      { key: 'none', value: null },
    ];
    const refused = { ok: false, reason: 'not-found', key: 'none', index: 3, winner: null };
    expect(replica.write(batch, null, 10)).toEqual(refused);
    expect([replica.countKeys(), replica.drainChanges()]).toEqual([0, null]);
  });

  it('takes the later of two entries for one key', () => {
    const replica = replicaOf(ada);
    const batch = [
      { key: 'a', value: '1' },
      { key: 'b', value: '2' },
      { key: 'a', value: '3' },
    ];
    const records = recordsOf(replica.write(batch, null, 10));
    expect(records.map(({ key, value, dot }) => [key, value, dot.sequence])).toEqual([
      ['a', '3', 1],
      ['b', '2', 2],
    ]);
  });

  it('writes nothing of a batch when one entry exceeds the limits', () => {
    const replica = replicaOf(ada);
    const root = replica.getRoot();
    const batch = [
      { key: 'a', value: '1' },
      { key: 'x'.repeat(513), value: '1' },
    ];
    expect(() => replica.write(batch, null, 10)).toThrow(CodecError);
    expect(replica.getRoot()).toBe(root);
    expect(replica.drainChanges()).toBeNull();
    expect(recordsOf(replica.write([{ key: 'a', value: '1' }], null, 10))[0]?.dot.sequence).toBe(1);
  });

  it('writes on a condition', () => {
    const replica = replicaOf(ada);
    const write = (value: string | null, precondition: Parameters<Replica['write']>[1]): WriteResult =>
      replica.write([{ key: 'k', value }], precondition, 10);
    expect(write('1', { ifMatch: '*' })).toMatchObject({
      reason: 'precondition',
      version: null,
      winner: null,
    });
    expect(write(null, { ifMatch: '*' })).toMatchObject({ ok: false, reason: 'not-found', winner: null });
    expect(write('1', { ifNoneMatch: '*' }).ok).toBe(true);
    const version = replica.getKeyVersion('k');
    const winner = { version, author: ada.id, timestamp: 10, value: '1' };
    const refused = { ok: false, reason: 'precondition', version, winner };
    expect(write('2', { ifNoneMatch: '*' })).toEqual(refused);
    expect(write('2', { ifMatch: ['other'] })).toEqual(refused);
    expect(write('2', { ifMatch: ['other', version ?? ''] }).ok).toBe(true);
    expect(write('3', { ifMatch: [version ?? ''] }).ok).toBe(false);
  });

  it('keeps concurrent writes as siblings, changes the version, and replaces all with the next write', () => {
    const replica = replicaOf(ada);
    const [own] = recordsOf(replica.write([{ key: 'k', value: '1' }], null, 10));
    const version = replica.getKeyVersion('k');
    const theirs = testRecord({ author: bob, key: 'k', value: '2' });
    expect(replica.merge(theirs, 1000)).toBe('fresh');
    expect(replica.get('k')).toEqual({ key: 'k', winner: theirs, siblings: [own] });
    expect(replica.getKeyVersion('k')).not.toBe(version);
    expect(replica.getKeyVersion('k')).not.toBe(theirs.id);
    const merging = replica.write([{ key: 'k', value: '3' }], null, 10);
    const [merged] = recordsOf(merging);
    expect(merging.ok && merging.written[0]?.replaced).toEqual([
      { version: theirs.id, author: bob.id, timestamp: theirs.stamp.wallMs, value: '2' },
      { version: own?.id, author: ada.id, timestamp: 10, value: '1' },
    ]);
    expect(replica.get('k')).toEqual({ key: 'k', winner: merged, siblings: [] });
    expect(replica.merge(theirs, 1000)).toBe('covered');
  });

  it('has no value when a delete won, but still shows the write that lost', () => {
    const replica = replicaOf(ada);
    const lost = testRecord({ author: bob, key: 'k', value: '1', stamp: { wallMs: 1, counter: 0 } });
    const won = testRecord({ author: eve, key: 'k', value: null });
    for (const record of [lost, won]) replica.merge(record, 1000);
    expect([replica.countKeys(), replica.countRecords(), replica.getKeyVersion('k')]).toEqual([0, 2, null]);
    expect(replica.get('k')).toEqual({ key: 'k', winner: won, siblings: [lost] });
    expect(replica.listEntriesAfter(null, 10)).toEqual([]);
  });

  it('refuses a record from too far in the future, and takes it when its time has come', () => {
    const replica = replicaOf(ada);
    const record = testRecord({ author: bob, stamp: { wallMs: 100_000, counter: 0 } });
    expect(replica.merge(record, 39_999)).toBe('ahead');
    expect([replica.countRecords(), replica.drainChanges()]).toEqual([0, null]);
    expect(replica.merge(record, 40_000)).toBe('fresh');
    expect(replica.merge(record, 0)).toBe('known');
  });

  it('never reuses a sequence that it finds on an own record', () => {
    const restored = replicaOf(ada);
    restored.merge(testRecord({ author: ada, key: 'k', sequence: 41 }), 1000);
    expect(recordsOf(restored.write([{ key: 'k', value: '1' }], null, 10))[0]?.dot.sequence).toBe(42);
  });

  it('can still write a key for which a forged context claims its future', () => {
    const replica = replicaOf(ada);
    const context = [{ author: ada.id, sequence: Number.MAX_SAFE_INTEGER }];
    replica.merge(testRecord({ author: eve, key: 'k', context }), 1000);
    const [record] = recordsOf(replica.write([{ key: 'k', value: '1' }], null, 10));
    expect(replica.get('k')).toEqual({ key: 'k', winner: record, siblings: [] });
  });

  it('reports no record to the store that came and went between two calls', () => {
    const replica = replicaOf(ada);
    const [first] = recordsOf(replica.write([{ key: 'k', value: '1' }], null, 10));
    const [last] = recordsOf(replica.write([{ key: 'k', value: '2' }], null, 10));
    expect(replica.drainChanges()).toEqual({
      put: [{ serial: 2, record: last }],
      remove: [],
      before: [
        ['k', []],
        ['k', [first]],
      ],
      commits: [
        { firstSequence: 1, recordCount: 2, hash: extractClaimFromRecord(last as VerifiedRecord).commitHash },
      ],
      sequence: 2,
      wallMs: 10,
      counter: 1,
    });
    const [next] = recordsOf(replica.write([{ key: 'k', value: '3' }], null, 11));
    expect(replica.drainChanges()).toEqual({
      put: [{ serial: 3, record: next }],
      remove: [2],
      before: [['k', [last]]],
      commits: [
        { firstSequence: 3, recordCount: 1, hash: extractClaimFromRecord(next as VerifiedRecord).commitHash },
      ],
      sequence: 3,
      wallMs: 11,
      counter: 0,
    });
    expect(replica.drainChanges()).toBeNull();
  });

  it('treats everything that was loaded as durable, conflicts included', () => {
    const records = [bob, eve].map((author, i) => testRecord({ author, key: 'conflict', sequence: i + 1 }));
    const replica = replicaOf(ada);
    runToEnd(
      replica.load(
        null,
        records.map((record, i) => ({ serial: i + 1, bytes: toStoredForm(record) })),
        null,
        0,
      ),
    );
    expect(replica.getLiveRecords('conflict')).toHaveLength(2);
    replica.write([{ key: 'other', value: '1' }], null, 10);
    expect(replica.drainChanges()?.before.map(([key]) => key)).toEqual(['other']);
  });

  it('removes replaced records from the store when it loads', () => {
    const replica = replicaOf(ada);
    const old = testRecord({ author: bob });
    const young = testRecord({
      author: bob,
      sequence: 2,
      context: [old.dot],
      stamp: { wallMs: 1001, counter: 0 },
    });
    const records = [
      { serial: 4, bytes: toStoredForm(young) },
      { serial: 7, bytes: toStoredForm(old) },
      { serial: 9, bytes: toStoredForm(young) },
    ];
    runToEnd(replica.load(null, records, null, 0));
    expect(replica.drainChanges()).toMatchObject({ put: [], remove: [7, 9] });
    replica.write([{ key: 'other', value: '1' }], null, 10);
    expect(replica.drainChanges()?.put.map(({ serial }) => serial)).toEqual([10]);
  });

  it('loads once', () => {
    const replica = replicaOf(ada);
    replica.write([{ key: 'k', value: '1' }], null, 10);
    expect(() => runToEnd(replica.load(null, [], null, 0))).toThrow('loads once');
  });

  it('lists keys by their UTF-8 bytes, page by page', async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.string({ unit: CODE_POINT, minLength: 1, maxLength: 3 })),
        fc.integer({ min: 1, max: 5 }),
        (keys, limit) => {
          const replica = replicaOf(ada);
          for (const [i, key] of keys.entries()) {
            replica.write([{ key, value: '1' }], null, 10);
            if (i % 3 === 0) replica.listEntriesAfter(null, 1);
          }
          const listed: string[] = [];
          for (let page = replica.listEntriesAfter(null, limit); page.length > 0;) {
            listed.push(...page.map(({ key }) => key));
            page = replica.listEntriesAfter(listed.at(-1) ?? null, limit);
          }
          expect(listed).toEqual(keys.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))));
        },
      ),
    );
  });
});

type Step =
  | {
      readonly do: 'write';
      readonly node: number;
      readonly key: string;
      readonly isDelete: boolean;
      readonly wallMs: number;
    }
  | { readonly do: 'deliver'; readonly node: number; readonly record: number };

function steps(): fc.Arbitrary<readonly Step[]> {
  const node = fc.nat(2);
  const key = fc.constantFrom('a', 'b', 'c', 'é', '\u{10000}');
  const wallMs = fc.nat(4);
  const write = fc.record({ do: fc.constant('write' as const), node, key, isDelete: fc.boolean(), wallMs });
  const deliver = fc.record({ do: fc.constant('deliver' as const), node, record: fc.nat() });
  return fc.array(fc.oneof(write, deliver), { maxLength: 60 });
}

/** @returns every record ever written */
function play(
  script: readonly Step[],
  replicas: readonly Replica[],
  after: (at: number) => unknown = () => null,
): VerifiedRecord[] {
  const records: VerifiedRecord[] = [];
  for (const [at, step] of script.entries()) {
    const replica = replicas[step.node];
    if (step.do === 'write') {
      const result = replica?.write(
        [{ key: step.key, value: step.isDelete ? null : String(at) }],
        null,
        step.wallMs,
      );
      if (result?.ok === true) records.push(...result.records.map(trustStoredRecord));
    } else {
      // Whoever wrote told nobody before it sealed.
      for (const writer of replicas) writer.seal();
      const record = records[step.record % Math.max(1, records.length)];
      if (record !== undefined) replica?.merge(record, 1000);
    }
    after(at);
  }
  return records;
}

function expectTrieOfLive(replica: Replica): void {
  const ids = replica.trie.listRecordIds('', 1000);
  expect(ids).toHaveLength(replica.countRecords());
  expect(ids.map((id) => replica.findRecord(id)?.id)).toEqual(ids);
}

/** All that a reader can see of a replica. */
function seenOf(replica: Replica): unknown {
  const keys = replica.listEntriesAfter(null, 1000);
  const versions = keys.map(({ key }) => replica.getKeyVersion(key));
  return {
    root: replica.getRoot(),
    size: replica.countKeys(),
    records: replica.countRecords(),
    keys,
    versions,
  };
}

/** A durable store in miniature: bytes by serial. */
class Store {
  readonly #serials = new Map<number, Uint8Array>();
  #meta: Parameters<Replica['load']>[0] = null;

  commit(replica: Replica): void {
    const changes = replica.drainChanges();
    if (changes === null) return;
    for (const { serial, record } of changes.put) {
      expect(this.#serials.has(serial)).toBe(false);
      this.#serials.set(serial, toStoredForm(record));
    }
    for (const serial of changes.remove) expect(this.#serials.delete(serial)).toBe(true);
    this.#meta = changes;
  }

  records(): readonly { readonly serial: number; readonly record: VerifiedRecord }[] {
    return [...this.#serials].map(([serial, bytes]) => ({
      serial,
      record: reread(getCanonicalBytes(bytes)),
    }));
  }

  load(replica: Replica): Replica {
    runToEnd(replica.load(this.#meta, this.#kept(), null, 0));
    return replica;
  }

  /** One after the other in the same memory, as the durable store reads them. */
  *#kept(): Generator<{ readonly serial: number; readonly bytes: Uint8Array }> {
    const memory = new Uint8Array(4_096);
    for (const [serial, bytes] of this.#serials) {
      memory.set(bytes);
      yield { serial, bytes: memory.subarray(0, bytes.length) };
      memory.fill(0xee);
    }
  }
}

describe('what a replica writes', () => {
  it('has ids and root at once, whatever shares a commit', () => {
    const single = replicaOf(ada);
    const together = replicaOf(ada);
    for (let i = 0; i < 50; i++) {
      for (const replica of [single, together])
        replica.write([{ key: `k${i % 30}`, value: `"${i}"` }], null, 10);
      single.seal();
    }
    expect(together.getRoot()).toBe(single.getRoot());
    together.seal();
    for (const { key } of single.listEntriesAfter(null, 100)) {
      const [one, other] = [single, together].map((replica) => replica.get(key)?.winner);
      expect(one?.id).toBe(other?.id);
      for (const record of [one, other]) expect(record && verifyRecord(record)).not.toBeNull();
    }
  });

  it('is the draft object itself until it is sealed, so that its holders get the seal', () => {
    const replica = replicaOf(ada);
    const [draft] = recordsOf(replica.write([{ key: 'k', value: '1' }], null, 10));
    replica.write([{ key: 'other', value: '1' }], null, 10);
    replica.get('other');
    expect(draft && replica.findRecord(draft.id)).toBe(draft);
    replica.seal();
    expect(draft && verifyRecord(draft)).not.toBeNull();
  });

  it('has its seal in the packed record, also beside a sibling and after it was moved', () => {
    const replica = replicaOf(ada);
    const sibling = testRecord({ author: bob, key: 'k3', stamp: { wallMs: 9, counter: 0 } });
    const written = Array.from({ length: 2000 }, (_, i) =>
      recordsOf(replica.write([{ key: `k${i}`, value: '1' }], null, 10)),
    ).flat();
    replica.merge(sibling, 10);
    // what came and went within the step leaves holes, into which others move
    for (let i = 0; i < 1500; i++) if (i !== 3) replica.write([{ key: `k${i}`, value: null }], null, 10);
    replica.seal();
    for (const { id } of written) {
      const record = replica.findRecord(id);
      if (record !== null) reread(record.bytes);
    }
    expect(replica.get('k3')?.siblings).toHaveLength(1);
  });

  it('is sealed before the store gets it', () => {
    const replica = replicaOf(ada);
    replica.write([{ key: 'k', value: '1' }], null, 10);
    const [stored] = replica.drainChanges()?.put ?? [];
    expect(stored && verifyRecord(stored.record)).not.toBeNull();
  });

  it('accuses of equivocation with both seals', () => {
    const replica = replicaOf(ada);
    const [draft] = recordsOf(replica.write([{ key: 'k', value: '1' }], null, 10));
    if (draft === undefined) return;
    const twin = testRecord({ author: ada, key: 'twin', sequence: draft.dot.sequence });
    replica.merge(twin, 10);
    const [found] = replica.drainIncidents();
    if (found?.type !== 'equivocation') throw new Error('nobody was accused');
    expect(found.evidence).toEqual([draft, twin].map(formatCommitEvidence));
    const [one, other] = [draft, twin].map((record) => verifyRecord(record));
    expect(one && other && areContradictory(extractClaimFromRecord(one), extractClaimFromRecord(other))).toBe(
      true,
    );
  });

  it('accuses once, however many records an author signs under one dot', () => {
    const replica = replicaOf(ada);
    const records = ['a', 'b', 'c', 'd'].map((key) => testRecord({ author: bob, key, sequence: 7 }));
    for (const record of records) replica.merge(record, 1_000);
    expect(replica.drainIncidents()).toMatchObject([
      { evidence: records.slice(0, 2).map(formatCommitEvidence) },
    ]);
  });
});

/** The same state merged anew, record by record, without meta. */
function rebuilt(loaded: Replica, store: Store): Replica {
  expect(store.records()).toHaveLength(loaded.countRecords());
  const replica = replicaOf(eve);
  for (const { record } of store.records()) replica.merge(record, 1000);
  return replica;
}

function reread(bytes: Uint8Array): VerifiedRecord {
  const record = verifyRecord(decodeRecord(bytes));
  if (record === null) throw new Error('a stored record does not verify');
  return record;
}

describe('a store restored from a backup', () => {
  it('believes sequences ahead of its clock once an own record proves them', () => {
    const replica = replicaOf(ada);
    const now = 1_767_225_600_000;
    const ahead = 1_767_229_200_000;
    const own = testRecord({ author: ada, sequence: ahead * 1_000, stamp: { wallMs: now, counter: 0 } });
    expect(replica.observeOwnSequence(own.dot.sequence + 7, now)).toBe(false);
    replica.merge(own, now);
    expect(replica.observeOwnSequence(own.dot.sequence + 7, now)).toBe(true);
    const [next] = recordsOf(replica.write([{ key: 'next', value: '1' }], null, now));
    expect(next?.dot.sequence).toBe(own.dot.sequence + 8);
  });
});

describe('a tombstone that claims too much', () => {
  it('blocks no future write and adds no unknown author', () => {
    const replica = replicaOf(ada);
    const [own] = recordsOf(replica.write([{ key: 'a', value: '1' }], null, 10));
    const next = { author: ada.id, sequence: (own?.dot.sequence ?? 0) + 1 };
    const invented = { author: testIdentity(77).id, sequence: 1 };
    const context = [next, invented].toSorted((one, other) => (one.author < other.author ? -1 : 1));
    const stamp = { wallMs: 10, counter: 0 };
    const claim = testRecord({ author: eve, key: 'b', value: null, sequence: 1, stamp, context });
    replica.merge(claim, 10);
    expect(replica.collectTombstones(replica.lastSerial, Infinity, 10)).toBe(1);
    expect(replica.vector.has(invented)).toBe(false);
    const [after] = recordsOf(replica.write([{ key: 'c', value: '1' }], null, 10));
    expect(after?.dot.sequence).toBeGreaterThan(next.sequence);
  });
});

describe('a collected tombstone', () => {
  it('is removed as soon as the limits allow it, however often the search failed before', () => {
    const tombstone = testRecord({
      author: ada,
      value: null,
      sequence: 2,
      stamp: { wallMs: 1_000, counter: 0 },
    });
    const sibling = testRecord({ author: eve, value: '1', sequence: 1, stamp: { wallMs: 900, counter: 0 } });
    const replacement = testRecord({
      author: eve,
      value: null,
      sequence: 2,
      context: [sibling.dot],
      stamp: { wallMs: 2_000, counter: 0 },
    });
    const replica = replicaOf(bob);
    const collect = (serial: number, beforeMs: number): number => {
      expect(replica.collectTombstones(serial, beforeMs, 10)).toBe(0);
      return replica.collectTombstones(serial, beforeMs, 10);
    };
    replica.merge(tombstone, 2_000);
    expect(collect(0, 5_000)).toBe(0);
    expect(collect(1, 1_000)).toBe(0);
    replica.merge(sibling, 2_000);
    expect(collect(2, 5_000)).toBe(0);
    replica.merge(replacement, 2_000);
    expect(collect(2, 5_000)).toBe(0);
    expect(collect(3, 1_000)).toBe(0);
    expect(replica.collectTombstones(3, 1_001, 10)).toBe(2);
    expect(collect(3, 5_000)).toBe(0);
    replica.merge(testRecord({ author: ada, key: 'b', value: null, sequence: 3 }), 2_000);
    expect(replica.collectTombstones(replica.lastSerial, 5_000, 10)).toBe(1);
  });

  it('keeps out the records that it had replaced, even unseen ones', () => {
    const value = testRecord({ author: ada, value: '1', sequence: 1 });
    const stamp = { wallMs: value.stamp.wallMs + 1, counter: 0 };
    const tombstone = testRecord({ author: ada, value: null, sequence: 2, context: [value.dot], stamp });
    const replica = replicaOf(bob);
    replica.merge(tombstone, tombstone.stamp.wallMs);
    expect(replica.collectTombstones(replica.lastSerial, Infinity, 10)).toBe(1);
    expect(replica.merge(value, value.stamp.wallMs)).toBe('covered');
    expect(replica.get(value.key)?.winner).toEqual(tombstone);
    expect(replica.replacementChecker.drainRevived()).toEqual([tombstone]);
  });
});

function recordsOf(result: WriteResult): readonly VerifiedRecord[] {
  if (!result.ok) throw new Error(`write failed: ${result.reason}`);
  return result.records.map(trustStoredRecord);
}

function replicaOf(identity: typeof ada): Replica {
  return new Replica({ self: identity.id, sign: (bytes) => identity.sign(bytes) }, REPLICA_DEFAULTS);
}
