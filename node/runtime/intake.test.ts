import type { Verifier } from '../ports.ts';
import type { Input } from '../protocol/inputs-effects.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import { encodeBatch } from '../protocol/gossip/batch.ts';
import { decodeRecord, type Dot, type SignedRecord, type VerifiedRecord } from '../protocol/state/record.ts';
import { HandClock } from '../../test/support/hand-clock.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import { encodeSyncResponse, encodeSyncRequest } from '../protocol/sync/codec.ts';
import type { SyncResponse, SyncRequest } from '../protocol/sync/messages.ts';
import { FAIR_SCHEDULER_DEFAULTS, FairScheduler } from './fair-scheduler.ts';
import { Intake } from './intake.ts';

const author = testIdentity(1);
const peer = testIdentity(2).id;
const root = '0'.repeat(64) as SyncRequest['root'];
const OPTIONS = {
  maxSignaturesPerBatch: 4,
  maxBatchesInFlight: 5,
  requestedRecordsPerPart: 8,
  unsolicitedRecordsPerPart: 12,
  maxBacklogBytes: 1_000,
};

describe('the intake', () => {
  it('passes on verified records in the order of the message, whatever the order of the verdicts', async () => {
    const made = make();
    const records = recordsOf(10);
    made.sink({ type: 'response-received', peer, exchange: 7, bytes: reply(records), rttMs: 1 });
    await made.verifier.asked(3);
    expect(made.inputs).toEqual([]);
    for (const at of [2, 0, 1]) await made.verifier.tell(at);
    expect(keysIn(made.inputs).flat()).toEqual(records.map(({ key }) => key));
  });

  it('passes on a page in parts as it is verified, and says at once where the next page begins', async () => {
    const made = make();
    const records = recordsOf(20);
    const after = { author: author.id, sequence: 20 };
    made.sink({ type: 'response-received', peer, exchange: 7, bytes: reply(records, after), rttMs: 1 });
    expect(made.inputs).toMatchObject([{ type: 'response-arriving', exchange: 7, after, records: [] }]);
    await made.verifier.asked(5);
    for (const at of [1, 0, 2, 3, 4]) await made.verifier.tell(at);
    expect(made.inputs.map(({ type }) => type)).toEqual([
      'response-arriving',
      'response-arriving',
      'response-arriving',
      'response-received',
    ]);
    const keys = records.map(({ key }) => key);
    expect(keysIn(made.inputs)).toEqual([[], keys.slice(0, 8), keys.slice(8, 16), keys.slice(16)]);
  });

  it('keeps the order of the message across parts, when later records are verified first', async () => {
    const made = make();
    const records = recordsOf(20);
    made.sink({ type: 'response-received', peer, exchange: 7, bytes: reply(records), rttMs: 1 });
    await made.verifier.asked(5);
    for (const at of [1, 2, 3, 0, 4]) await made.verifier.tell(at);
    expect(keysIn(made.inputs).flat()).toEqual(records.map(({ key }) => key));
  });

  it('passes on pages in the order of arrival', async () => {
    const made = make();
    made.sink({ type: 'response-received', peer, exchange: 7, bytes: reply(recordsOf(3)), rttMs: 1 });
    made.sink({ type: 'response-received', peer, exchange: 8, bytes: reply([]), rttMs: 1 });
    expect(made.inputs).toEqual([]);
    await made.verifier.tell(0);
    expect(made.inputs).toMatchObject([{ exchange: 7 }, { exchange: 8 }]);
  });

  it('lets a member’s gossip pass its page, and its heartbeats pass its gossip', async () => {
    const made = make();
    made.sink({ type: 'response-received', peer, exchange: 7, bytes: reply(recordsOf(3)), rttMs: 1 });
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(recordsOf(1)) });
    made.sink({ type: 'peer-seen', peer, rttMs: 1, beacon: null });
    await made.verifier.tell(1);
    expect(made.inputs.map(({ type }) => type)).toEqual(['peer-seen', 'gossip']);
  });

  it('takes a member’s next push while the last one waits for the disk', () => {
    const records = recordsOf(1);
    const made = make(records);
    const bytes = encodeSyncRequest({ type: 'transfer', root, want: [], records });
    for (let n = 0; n < 3; n += 1) made.sink({ type: 'request-received', peer, bytes, respond: () => {} });
    expect(made.inputs.map(({ type }) => type)).toEqual([
      'request-received',
      'request-received',
      'request-received',
    ]);
  });

  it('gives the verifier only some batches of a message at a time', async () => {
    const made = make();
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(recordsOf(100)) });
    await made.verifier.asked(OPTIONS.maxBatchesInFlight);
    await made.verifier.tell(0);
    await made.verifier.asked(OPTIONS.maxBatchesInFlight + 1);
  });

  it('drops and reports each record whose signature is not its author’s, and accepts the others', async () => {
    const made = make();
    const records = recordsOf(9);
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(records) });
    await made.verifier.asked(3);
    const bad = new Set([records[0], records[5], records[8]].map((record) => record?.id));
    for (const at of [0, 1, 2]) await made.verifier.tell(at, (record) => !bad.has(record.id));
    expect(keysIn(made.inputs)).toEqual([records.filter(({ id }) => !bad.has(id)).map(({ key }) => key)]);
    const refusal = { type: 'refused', peer, lung: 'p2p', what: 'record', reason: 'bad_signature' };
    expect(made.events).toEqual([refusal, refusal, refusal]);
  });

  it('does not verify a record again that lives here', async () => {
    const records = recordsOf(6);
    const made = make(records.slice(1, 5));
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(records) });
    await made.verifier.asked(2);
    expect(made.verifier.keys()).toEqual([['k0'], ['k5']]);
    for (const at of [0, 1]) await made.verifier.tell(at);
    expect(keysIn(made.inputs)).toEqual([records.map(({ key }) => key)]);
  });

  it('accepts a message of known records without the verifier', () => {
    const records = recordsOf(3);
    const made = make(records);
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(records) });
    expect(keysIn(made.inputs)).toEqual([records.map(({ key }) => key)]);
  });

  it('takes only the records that it asked for while its disk is behind', () => {
    const records = recordsOf(3);
    const made = make(records, OPTIONS.maxBacklogBytes + 1);
    const answers: unknown[] = [];
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(records) });
    made.sink({
      type: 'request-received',
      peer,
      bytes: question(records),
      respond: (bytes) => answers.push(bytes),
    });
    made.sink({ type: 'response-received', peer, exchange: 7, bytes: reply(records), rttMs: 1 });
    expect(made.inputs.map(({ type }) => type)).toEqual(['request-arriving', 'response-received']);
    expect(answers).toEqual([null]);
    expect(made.events).toMatchObject([{ reason: 'disk_behind' }, { reason: 'disk_behind' }]);
  });

  it('reports that a member is asking before its records are verified', async () => {
    const made = make();
    made.sink({ type: 'request-received', peer, bytes: question(recordsOf(2)), respond: () => {} });
    await made.verifier.asked(1);
    expect(made.inputs.map(({ type }) => type)).toEqual(['request-arriving']);
    await made.verifier.tell(0);
    expect(made.inputs.map(({ type }) => type)).toEqual(['request-arriving', 'request-received']);
  });

  it('refuses a question with one wrong signature, because the answer refers to records by position', async () => {
    const made = make();
    const records = recordsOf(3);
    let answered: Uint8Array | null | undefined;
    made.sink({
      type: 'request-received',
      peer,
      bytes: question(records),
      respond: (bytes) => {
        answered = bytes;
      },
    });
    await made.verifier.asked(1);
    await made.verifier.tell(0, (record) => record.id !== records[1]?.id);
    expect(made.inputs.map(({ type }) => type)).toEqual(['request-arriving']);
    expect(answered).toBeNull();
  });

  it('tells a member of another version why it is refused, in the words of that version', () => {
    const made = make();
    const older = question(recordsOf(1)).fill(2, 0, 1);
    let answered: Uint8Array | null = null;
    made.sink({
      type: 'request-received',
      peer,
      bytes: older,
      respond: (bytes) => {
        answered = bytes;
      },
    });
    const text = Buffer.from('other_version_4_not_2');
    const length = Buffer.from([0, text.length]);
    expect(answered).toEqual(
      new Uint8Array(Buffer.concat([Buffer.from([2, 9]), Buffer.alloc(32), length, text])),
    );
    expect(made.events).toMatchObject([{ type: 'refused', reason: 'version 2 of anti-entropy, not 4' }]);
  });

  it.each([[0], [2, 0], [16, 1], [255, 255, 255]])('refuses garbage without a word: %j …', (...bytes) => {
    const made = make();
    let answered: Uint8Array | null | undefined;
    made.sink({
      type: 'request-received',
      peer,
      bytes: Uint8Array.from(bytes),
      respond: (one) => {
        answered = one;
      },
    });
    expect(answered).toBeNull();
  });

  it('drops gossip and refuses questions, on both lungs, while their sender’s inbox is full', async () => {
    const made = make();
    const gossip = { type: 'gossip', peer, bytes: encodeBatch(recordsOf(1)) } as const;
    for (let n = 0; n < 3; n += 1) made.sink(gossip);
    const answers: unknown[] = [];
    for (const sink of [made.sink, made.overHttp, made.sink, made.overHttp])
      sink({
        type: 'request-received',
        peer,
        bytes: question(recordsOf(1)),
        respond: (bytes) => answers.push(bytes),
      });
    made.sink({ ...gossip, peer: testIdentity(3).id });
    expect(answers).toEqual([null, null]);
    expect(made.events.map((event) => event.type === 'refused' && event.reason)).toEqual([
      'too_much_gossip',
      'too_many_questions',
      'too_many_questions',
    ]);
    await made.verifier.tell(0);
    made.sink(gossip);
    expect(made.events).toHaveLength(3);
  });

  it('tells the core of a reply that it has no room for', () => {
    const made = make();
    for (const exchange of [7, 8, 9])
      made.sink({ type: 'response-received', peer, exchange, bytes: reply(recordsOf(1)), rttMs: 1 });
    expect(made.inputs).toMatchObject([{ type: 'request-failed', exchange: 9 }]);
  });
});

class HeldVerifier implements Verifier {
  readonly #batches: {
    readonly records: readonly SignedRecord[];
    readonly told: (verdicts: readonly (VerifiedRecord | null)[]) => void;
  }[] = [];

  verify(
    records: readonly SignedRecord[],
    told: (verdicts: readonly (VerifiedRecord | null)[]) => void,
  ): void {
    this.#batches.push({ records, told });
  }

  /** Resolves when so many batches came. */
  async asked(count: number): Promise<void> {
    for (let turns = 0; this.#batches.length < count && turns < 1_000; turns += 1)
      await new Promise(setImmediate);
    expect(this.#batches).toHaveLength(count);
  }

  keys(): readonly (readonly string[])[] {
    return this.#batches.map(({ records }) => records.map(({ key }) => key));
  }

  async tell(at: number, isSound: (record: SignedRecord) => boolean = () => true): Promise<void> {
    const batch = this.#batches[at];
    batch?.told(batch.records.map((record) => (isSound(record) ? (record as VerifiedRecord) : null)));
    await new Promise(setImmediate);
  }
}

/** @param known records that live here */
function make(known: readonly SignedRecord[] = [], backlogBytes = 0) {
  const inputs: Input[] = [];
  const events: LatticeEvent[] = [];
  const clock = new HandClock();
  const limits = { ...FAIR_SCHEDULER_DEFAULTS, maxMessagesPerInbox: 1 };
  const verifier = new HeldVerifier();
  const intake = new Intake(
    {
      driver: {
        failure: null,
        backlogBytes,
        registerIncomingRequest: () => 1,
        dispatch: (input) => inputs.push(input),
      },
      core: { state: { findRecord: (id) => known.find((record) => record.id === id) ?? null } },
      verifier,
      emit: (event) => events.push(event),
      onLinkUp: () => {},
      scheduler: new FairScheduler({ clock, readCpuMs: () => 0 }, limits),
      clock,
      logger: { error: () => {} },
    },
    OPTIONS,
  );
  return { sink: intake.createSink('p2p'), overHttp: intake.createSink('http'), inputs, events, verifier };
}

function recordsOf(count: number): readonly SignedRecord[] {
  return Array.from({ length: count }, (_, i) =>
    decodeRecord(testRecord({ author, key: `k${i}`, sequence: i + 1 }).bytes),
  );
}

function reply(records: readonly SignedRecord[], after: Dot | null = null): Uint8Array {
  const message: SyncResponse = {
    type: 'missing',
    root,
    vector: new VersionVector(),
    after,
    left: 0,
    records,
  };
  return encodeSyncResponse(message);
}

function question(records: readonly SignedRecord[]): Uint8Array {
  const vector = new VersionVector();
  return encodeSyncRequest({ type: 'delta', root, vector, after: null, bytesMax: 1, records });
}

/** Of the records in each input that has some. */
function keysIn(inputs: readonly Input[]): readonly (readonly string[])[] {
  return inputs.flatMap((input) => {
    const holder = 'message' in input ? input.message : input;
    return 'records' in holder ? [holder.records.map(({ key }) => key)] : [];
  });
}
