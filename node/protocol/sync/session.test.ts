import * as fc from 'fast-check';
import type { Digest, NodeId } from '../ids.ts';
import { trustStoredRecord, type VerifiedRecord } from '../state/record.ts';
import { Replica, REPLICA_DEFAULTS, type ReplicaOptions } from '../state/replica.ts';
import { testIdentity } from '../../../test/support/records.ts';
import { VersionVector } from '../state/version-vector.ts';
import { createSyncResponse } from './responder.ts';
import { decodeSyncResponse, decodeSyncRequest, encodeSyncResponse, encodeSyncRequest } from './codec.ts';
import { ExchangedDots, SOLE_SESSION_SHARE } from './delta.ts';
import { NO_TRANSFER_LIMITS } from './transfer-limits.ts';
import {
  RESPONDER_DEFAULTS,
  SESSION_DEFAULTS,
  type ResponderOptions,
  type SessionOptions,
} from './options.ts';
import {
  getMessageRecords,
  type OfferedRecordsOutcome,
  type SyncResponse,
  type SyncRequest,
} from './messages.ts';
import { Session, type SessionStart } from './session.ts';

const NOW = 1_767_225_600_000;
const PEER = 'peer' as NodeId;
const VECTOR = new VersionVector();
const ROOT = 'a'.repeat(64) as Digest;

describe('a session between two replicas', () => {
  it('makes any two replicas equal, in both directions, over the encoded messages', async () => {
    await fc.assert(
      fc.property(keys(), keys(), keys(), (onlyOurs, onlyTheirs, shared) => {
        const [ours, theirs] = twoReplicas(onlyOurs, onlyTheirs, shared);
        const end = reconcile(ours, theirs);
        expect(end.wrong).toBeNull();
        expect(ours.getRoot()).toBe(theirs.getRoot());
      }),
      { numRuns: 60 },
    );
  });

  it('makes them equal as well where vectors explain nothing', async () => {
    await fc.assert(
      fc.property(keys(), keys(), keys(), (onlyOurs, onlyTheirs, shared) => {
        const [ours, theirs] = twoReplicas(onlyOurs, onlyTheirs, shared);
        const end = reconcile(ours, theirs, { start: { exchangedDots: unexplained(ours, theirs) } });
        expect(end.wrong).toBeNull();
        expect(ours.getRoot()).toBe(theirs.getRoot());
        if (onlyOurs.length + onlyTheirs.length > 0) expect(end.strategies).toContain('descent');
      }),
      { numRuns: 60 },
    );
  });

  it('makes them equal however small the messages may be', () => {
    for (const isUnexplained of [false, true]) {
      const [ours, theirs] = twoReplicas(range('a', 90), range('b', 120), range('c', 200));
      const tight: ResponderOptions = {
        ...RESPONDER_DEFAULTS,
        idListingThreshold: 4,
        maxHashes: 40,
        maxRecordBytes: 600,
      };
      const narrow: SessionOptions = {
        ...SESSION_DEFAULTS,
        maxSubtreesPerRequest: 3,
        maxRequestedIds: 5,
        maxPushBytes: 700,
      };
      const exchangedDots = isUnexplained ? unexplained(ours, theirs) : new ExchangedDots();
      const end = reconcile(ours, theirs, { options: narrow, answering: tight, start: { exchangedDots } });
      expect(end.wrong).toBeNull();
      expect(ours.getRoot()).toBe(theirs.getRoot());
    }
  });

  it.each(['delta', 'descent'])(
    'pushes few values to a full member, but every delete and overwrite: %s',
    (strategy) => {
      const [ours] = twoReplicas([], [], []);
      const [, full] = twoReplicas([], [], [], { ...REPLICA_DEFAULTS, maxStoreBytes: 30_000 });
      const small = range('small', 20);
      for (const key of small) for (const record of write(ours, key, '1')) full.merge(record, NOW);
      const large = JSON.stringify('v'.repeat(50_000));
      for (const key of range('large', 200)) write(ours, key, large);
      ours.write(
        small.map((key, n) => ({ key, value: [null, '2', '2'.repeat(1_500)][n % 3] ?? null })),
        null,
        NOW,
      );
      ours.seal();
      const exchangedDots = strategy === 'delta' ? new ExchangedDots() : unexplained(ours, full);

      const end = reconcile(ours, full, { start: { exchangedDots } });

      expect([end.wrong, end.strategies[0]]).toEqual([null, strategy]);
      expect(small.map((key) => full.getKeyVersion(key))).toEqual(
        small.map((key) => ours.getKeyVersion(key)),
      );
      expect(end.bytes).toBeLessThan(30 * large.length);
    },
  );

  it('asks once when nothing differs', () => {
    const [ours, theirs] = twoReplicas([], [], range('c', 50));
    expect(reconcile(ours, theirs).roundTrips).toBe(1);
  });

  it('replaces an old record by its successor, whichever side has it', () => {
    const [ours, theirs] = twoReplicas([], [], ['k']);
    write(theirs, 'k', '"newer"');
    reconcile(ours, theirs);
    expect(ours.get('k')?.winner.value).toBe('"newer"');
    expect(ours.getRoot()).toBe(theirs.getRoot());
  });
});

describe('a page asked ahead', () => {
  const tight: ResponderOptions = { ...RESPONDER_DEFAULTS, maxRecordBytes: 2_000 };

  /** Every page is merged one question late, as where the next one is fetched while it is verified. */
  function pull(ours: Replica, theirs: Replica, isLost: (question: number) => boolean = () => false) {
    const session = new Session(startOf({}), SESSION_DEFAULTS);
    const ask = (question: SyncRequest | null): (SyncResponse & { type: 'missing' }) | null => {
      if (question === null) return null;
      const reply = decodeSyncResponse(
        encodeSyncResponse(createSyncResponse(question, { refused: 0, covered: [] }, VECTOR, theirs, tight)),
      );
      if (reply.type !== 'missing') throw new Error(`answered by ${reply.type}`);
      return reply;
    };
    let ahead = 0;
    let page = ask(session.createNextRequest(ours));
    while (page !== null) {
      const question = page.after === null ? null : session.createPrefetchRequest(page.after, ours);
      if (question !== null) ahead += 1;
      let next = question !== null && isLost(ahead) ? null : ask(question);
      if (question !== null && next === null) session.onPrefetchFailed();
      const part = page.records.slice(0, 3);
      const rest = page.records.slice(3);
      mergeAll(ours, { ...page, records: part });
      session.countEarlyRecords(part.length);
      mergeAll(ours, { ...page, records: rest });
      expect(session.onResponse({ ...page, records: rest }, ours)).toBeNull();
      if (!session.hasPendingRequest) next = ask(session.createNextRequest(ours));
      page = next;
    }
    return { session, ahead };
  }

  it('brings every record once, in as many round trips', () => {
    const [ours, theirs] = twoReplicas([], range('b', 300), []);
    const { session, ahead } = pull(ours, theirs);
    expect(ours.getRoot()).toBe(theirs.getRoot());
    expect(session).toMatchObject({ pulledCount: 300, roundTrips: ahead + 1 });
    expect(ahead).toBeGreaterThan(10);
  });

  it('is asked again in its turn where it was not answered', () => {
    const [ours, theirs] = twoReplicas([], range('b', 300), []);
    const { session } = pull(ours, theirs, (question) => question % 3 === 0);
    expect(ours.getRoot()).toBe(theirs.getRoot());
    expect(session.pulledCount).toBe(300);
  });

  it('is one at most, goes on behind the page that came, and waits while there is something to push', () => {
    const [ours, theirs] = twoReplicas(range('a', 300), range('b', 300), []);
    const after = { author: [...theirs.vector.iterateDots(null)][0]?.author ?? PEER, sequence: 2 };
    const session = new Session(startOf({}), SESSION_DEFAULTS);
    expect(session.createPrefetchRequest(after, ours)).toBeNull();
    session.createNextRequest(ours);
    expect(session.createPrefetchRequest(after, ours)).toMatchObject({ type: 'delta', after, records: [] });
    expect(session.createPrefetchRequest({ ...after, sequence: 3 }, ours)).toBeNull();
    const exchangedDots = new ExchangedDots();
    exchangedDots.onPeerVector(theirs.vector.clone(), theirs.getRoot());
    const pushing = new Session(startOf({ exchangedDots }), SESSION_DEFAULTS);
    pushing.createNextRequest(ours);
    expect(pushing.createPrefetchRequest(after, ours)).toBeNull();
  });
});

describe('a delta of version vectors', () => {
  it('pulls any number of records in one round trip', () => {
    const [ours, theirs] = twoReplicas([], range('b', 2_000), range('c', 100));
    const end = reconcile(ours, theirs);
    expect(end).toMatchObject({
      wrong: null,
      roundTrips: 1,
      pulled: 2_000,
      strategies: ['delta', 'snapshot'],
    });
    expect(ours.getRoot()).toBe(theirs.getRoot());
  });

  it('moves records both ways in one round trip when the peer has said what it has seen', () => {
    const [ours, theirs] = twoReplicas(range('a', 20), range('b', 30), range('c', 100));
    const exchangedDots = new ExchangedDots();
    exchangedDots.onPeerVector(theirs.vector.clone(), theirs.getRoot());
    const end = reconcile(ours, theirs, { start: { exchangedDots } });
    expect(end).toMatchObject({ wrong: null, roundTrips: 1, pulled: 30, pushed: 20, strategies: ['delta'] });
    expect(ours.getRoot()).toBe(theirs.getRoot());
  });

  it('says little beside the records', () => {
    const [ours, theirs] = twoReplicas([], range('b', 10), range('c', 100));
    const end = reconcile(ours, theirs);
    const recordBytes = range('b', 10).reduce(
      (sum, key) => sum + (ours.get(key)?.winner.bytes.length ?? 0),
      0,
    );
    expect(end.bytes - recordBytes).toBeLessThan(100 * 2 + 0.02 * recordBytes);
  });

  it('goes on where a cut ended the session', () => {
    const [ours, theirs] = twoReplicas([], range('b', 500), []);
    const answering = { ...RESPONDER_DEFAULTS, maxRecordBytes: 20_000 };
    const exchangedDots = new ExchangedDots();
    const cut = reconcile(ours, theirs, { answering, start: { exchangedDots }, roundTripsMax: 3 });
    expect(cut.pulled).toBeGreaterThan(50);
    const rest = reconcile(ours, theirs, { answering, start: { exchangedDots: new ExchangedDots() } });
    expect(rest.pulled).toBe(500 - cut.pulled);
    expect(ours.getRoot()).toBe(theirs.getRoot());
  });

  it('looks a dead dot up once, not in every session', () => {
    const [ours, theirs] = twoReplicas([], [], range('c', 10));
    for (let n = 0; n < 50; n += 1) write(theirs, 'c1', String(n));
    const exchangedDots = new ExchangedDots();
    reconcile(ours, theirs, { start: { exchangedDots } });
    expect(ours.getRoot()).toBe(theirs.getRoot());
    expect(theirs.vector.subtract(ours.vector).countDotsAfter(null)).toBe(49);
    expect(theirs.vector.subtract(ours.vector).subtract(exchangedDots.pulledDots).rangeCount).toBe(0);
  });

  it('goes on to a descent when what comes is known, or not taken', () => {
    const [ours, theirs] = twoReplicas([], [], ['c']);
    const [ahead] = write(theirs, 'ahead', '1');
    if (ahead === undefined) throw new Error('it was written');
    const session = new Session(startOf({}), SESSION_DEFAULTS);
    const strategies: string[] = [];
    for (
      let question = session.createNextRequest(ours);
      question !== null;
      question = session.createNextRequest(ours)
    ) {
      strategies.push(...session.drainStrategyChoices().map(({ strategy }) => strategy));
      const reply = createSyncResponse(
        question,
        { refused: 0, covered: [] },
        VECTOR,
        theirs,
        RESPONDER_DEFAULTS,
      );
      // Refused: a stamp beyond our clock.
      if (getMessageRecords(reply).length > 0) session.onRecordRefused();
      expect(session.onResponse(reply, ours)).toBeNull();
    }
    expect(strategies).toContain('descent');
  });

  it.each([false, true])('counts a refused record as pulled unless it is wanted again (%s)', (isWanted) => {
    const [ours, theirs] = twoReplicas([], ['refused'], []);
    const start = startOf({ limits: { ...NO_TRANSFER_LIMITS, unwantedDots: theirs.vector.clone() } });
    const session = new Session(start, SESSION_DEFAULTS);
    const question = session.createNextRequest(ours);
    if (question === null) throw new Error('a session asks at least once');
    if (isWanted) session.markIncomplete();
    session.onResponse(
      createSyncResponse(question, { refused: 0, covered: [] }, VECTOR, theirs, RESPONDER_DEFAULTS),
      ours,
    );
    expect(start.exchangedDots.pulledDots.dotCount).toBe(isWanted ? 0 : 1);
  });

  it('ends although both sides go on writing', () => {
    const [ours, theirs] = twoReplicas(range('a', 5), range('b', 5), []);
    let n = 0;
    const end = reconcile(ours, theirs, {
      between: () => {
        write(ours, `ours/${n}`, '1');
        write(theirs, `theirs/${n}`, '1');
        n += 1;
      },
    });
    expect(end.wrong).toBeNull();
    expect(end.roundTrips).toBeLessThan(10);
    expect(end.strategies).toEqual(['delta']);
  });

  it('pushes nothing to a peer that does not say what it has seen', () => {
    const [ours, theirs] = twoReplicas(range('a', 5), [], ['c']);
    const mute: ResponderOptions = { ...RESPONDER_DEFAULTS, maxVectorRanges: -1 };
    const end = reconcile(ours, theirs, { answering: mute });
    expect(end.strategies).toEqual(['delta', 'descent']);
    expect(ours.getRoot()).toBe(theirs.getRoot());
  });
});

describe('a descent of the Merkle tries', () => {
  it('finds a hundred differences among 5000 records in a handful of round trips', () => {
    const [ours, theirs] = twoReplicas(range('a', 50), range('b', 50), range('c', 5_000));
    const end = reconcile(ours, theirs, { start: { exchangedDots: unexplained(ours, theirs) } });
    expect(ours.getRoot()).toBe(theirs.getRoot());
    expect(end).toMatchObject({ pulled: 50, pushed: 50, strategies: ['descent'] });
    expect(end.roundTrips).toBeLessThanOrEqual(5);
  });

  it('finds one difference in 5000 keys in a handful of round trips', () => {
    const [ours, theirs] = twoReplicas(['one'], [], range('c', 5_000));
    const end = reconcile(ours, theirs, { start: { exchangedDots: unexplained(ours, theirs) } });
    expect(ours.getRoot()).toBe(theirs.getRoot());
    expect(end.roundTrips).toBeLessThanOrEqual(5);
    expect(end.pushed).toBe(1);
  });
});

describe('a record that the peer has replaced', () => {
  it('is told as covered when it is offered, and is absent for the caller to judge', () => {
    const [ours, theirs] = twoReplicas([], [], ['k', 'l']);
    const record = theirs.get('k')?.winner;
    if (record === undefined) throw new Error('it is there');
    theirs.write([{ key: 'k', value: null }], null, record.stamp.wallMs);
    expect(theirs.collectTombstones(theirs.lastSerial, Infinity, 1)).toBe(1);
    const end = reconcile(ours, theirs);
    expect(end.absent).toEqual([record.id]);
    expect(end.pushed).toBe(0);
    expect(theirs.get('k')?.winner.value).toBeNull();
  });
});

describe('a session with a lying or broken peer', () => {
  const wrongs: readonly (readonly [string, SyncResponse])[] = [
    [
      'wrong_reply_type',
      {
        type: 'transferred',
        root: ROOT,
        answered: 0,
        refused: 0,
        covered: [],
        acknowledgement: new Uint8Array(),
        records: [],
      },
    ],
    ['wrong_reply_type', { type: 'differences', root: ROOT, answered: 1, differences: [] }],
    ['refused_busy', { type: 'refused', reason: 'busy' }],
  ];

  it.each(wrongs)('ends with %s', (reason, reply) => {
    const [ours] = twoReplicas(['a'], [], []);
    const session = new Session(startOf({}), SESSION_DEFAULTS);
    session.createNextRequest(ours);
    expect(session.onResponse(reply, ours)).toBe(reason);
  });

  it('ends when pages do not go on', () => {
    const [ours, theirs] = twoReplicas(['a'], [], []);
    const session = new Session(startOf({}), SESSION_DEFAULTS);
    const after = { author: testIdentity(1).id, sequence: 5 };
    const page: SyncResponse = {
      type: 'missing',
      root: theirs.getRoot(),
      vector: VECTOR,
      after,
      left: 9,
      records: [],
    };
    session.createNextRequest(ours);
    expect(session.onResponse(page, ours)).toBeNull();
    session.createNextRequest(ours);
    expect(session.onResponse(page, ours)).toBe('no_progress');
  });

  const lies: readonly (readonly [string, SyncResponse])[] = [
    ['wrong_answered_count', { type: 'differences', root: ROOT, answered: 0, differences: [] }],
    ['wrong_answered_count', { type: 'differences', root: ROOT, answered: 2, differences: [] }],
    [
      'unasked_prefix',
      {
        type: 'differences',
        root: ROOT,
        answered: 1,
        differences: [{ kind: 'entries', prefix: 'ab', ids: [] }],
      },
    ],
  ];

  it.each(lies)('ends a descent with %s', (reason, reply) => {
    const [ours, theirs] = twoReplicas(['a'], [], []);
    const session = new Session(startOf({ exchangedDots: unexplained(ours, theirs) }), SESSION_DEFAULTS);
    session.createNextRequest(ours);
    expect(session.onResponse(reply, ours)).toBe(reason);
  });

  it.each([
    ['more records than were offered', Array.from({ length: 9_999 }, (_, position) => position)],
    ['an offered record, and one beyond the offer', [0, 1]],
  ])('believes nothing of a response that calls %s covered', (_title, covered) => {
    const [ours, theirs] = twoReplicas(['a'], [], []);
    const session = new Session(startOf({ exchangedDots: unexplained(ours, theirs) }), SESSION_DEFAULTS);
    session.createNextRequest(ours);
    const differences = [{ kind: 'entries', prefix: '', ids: [] }] as const;
    session.onResponse({ type: 'differences', root: ROOT, answered: 1, differences }, ours);
    expect(session.createNextRequest(ours)).toMatchObject({ type: 'transfer', records: [expect.anything()] });

    const rest = { root: ROOT, answered: 0, refused: 0, acknowledgement: new Uint8Array(), records: [] };
    const problem = session.onResponse({ type: 'transferred', covered, ...rest }, ours);

    expect(problem).toBe('wrong_covered_position');
    expect(session.pushedCount).toBe(0);
    expect(session.transfers.idsReplacedOnPeer).toEqual([]);
  });

  it('ends a descent that never ends', () => {
    const [ours, theirs] = twoReplicas(range('a', 100), [], []);
    const start = startOf({ exchangedDots: unexplained(ours, theirs) });
    const session = new Session(start, { ...SESSION_DEFAULTS, maxRoundTrips: 50 });
    let rounds = 0;
    for (
      let question = session.createNextRequest(ours);
      question?.type === 'compare';
      question = session.createNextRequest(ours)
    ) {
      const digests = Array.from({ length: 16 }, () => ROOT);
      const differences = question.subtrees.map(
        ({ prefix }) => ({ kind: 'children', prefix, digests }) as const,
      );
      rounds += 1;
      const reply: SyncResponse = {
        type: 'differences',
        root: ROOT,
        answered: differences.length,
        differences,
      };
      if (session.onResponse(reply, ours) !== null) break;
    }
    expect(rounds).toBeLessThanOrEqual(50);
  });
});

interface Scene {
  readonly options?: SessionOptions;
  readonly answering?: ResponderOptions;
  readonly start?: Partial<SessionStart>;
  readonly roundTripsMax?: number;
  /** what happens while a question is under way */
  readonly between?: () => void;
}

function startOf(start: Partial<SessionStart>): SessionStart {
  const roots = { local: ROOT, remote: ROOT };
  return {
    peer: PEER,
    lung: 'http',
    startedAt: 0,
    roots,
    exchangedDots: new ExchangedDots(),
    limits: NO_TRANSFER_LIMITS,
    share: SOLE_SESSION_SHARE,
    isStuck: false,
    ...start,
  };
}

/** Both have exchanged all that their vectors say: what differs is for a descent. */
function unexplained(ours: Replica, theirs: Replica): ExchangedDots {
  const exchanged = new ExchangedDots();
  exchanged.onPeerVector(theirs.vector.clone(), theirs.getRoot());
  exchanged.pulledDots.join(theirs.vector);
  exchanged.pushedDots.join(ours.vector);
  return exchanged;
}

function reconcile(ours: Replica, theirs: Replica, scene: Scene = {}) {
  const { options = SESSION_DEFAULTS, answering = RESPONDER_DEFAULTS, roundTripsMax = 1_000 } = scene;
  const session = new Session(startOf(scene.start ?? {}), options);
  const strategies: string[] = [];
  let bytes = 0;
  let wrong: string | null = null;
  while (wrong === null && session.roundTrips < roundTripsMax) {
    const question = session.createNextRequest(ours);
    strategies.push(...session.drainStrategyChoices().map(({ strategy }) => strategy));
    if (question === null) break;
    const asked = encodeSyncRequest(question);
    const request = decodeSyncRequest(asked);
    const offered = mergeAll(theirs, request);
    const answered = encodeSyncResponse(createSyncResponse(request, offered, VECTOR, theirs, answering));
    scene.between?.();
    const reply = decodeSyncResponse(answered);
    mergeAll(ours, reply);
    wrong = session.onResponse(reply, ours);
    bytes += asked.length + answered.length;
  }
  const { roundTrips, pulledCount, pushedCount, transfers } = session;
  return {
    wrong,
    roundTrips,
    pulled: pulledCount,
    pushed: pushedCount,
    bytes,
    strategies,
    absent: transfers.idsReplacedOnPeer,
  };
}

function mergeAll(replica: Replica, message: SyncRequest | SyncResponse): OfferedRecordsOutcome {
  const covered: number[] = [];
  let refused = 0;
  for (const [position, record] of getMessageRecords(message).entries()) {
    const outcome = replica.merge(record as VerifiedRecord, NOW);
    if (outcome === 'covered') covered.push(position);
    if (outcome === 'full') refused += 1;
  }
  return { refused, covered };
}

function twoReplicas(
  onlyOurs: readonly string[],
  onlyTheirs: readonly string[],
  shared: readonly string[],
  options: ReplicaOptions = REPLICA_DEFAULTS,
) {
  const [ours, theirs] = [1, 2].map((n) => {
    const identity = testIdentity(n);
    return new Replica({ self: identity.id, sign: (bytes) => identity.sign(bytes) }, options);
  });
  if (ours === undefined || theirs === undefined) throw new Error('two replicas');
  for (const key of shared) for (const record of write(ours, key, '"shared"')) theirs.merge(record, NOW);
  for (const key of onlyOurs) write(ours, key, '"ours"');
  for (const key of onlyTheirs) write(theirs, key, '"theirs"');
  return [ours, theirs] as const;
}

function write(replica: Replica, key: string, value: string): readonly VerifiedRecord[] {
  const result = replica.write([{ key, value }], null, NOW);
  replica.seal();
  return result.ok ? result.records.map(trustStoredRecord) : [];
}

function keys(): fc.Arbitrary<readonly string[]> {
  return fc.uniqueArray(fc.stringMatching(/^[a-z]{1,3}$/), { maxLength: 60 });
}

function range(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}
