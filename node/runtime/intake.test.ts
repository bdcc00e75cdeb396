import type { Verifier } from '../ports.ts';
import type { Input } from '../protocol/inputs-effects.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import { encodeBatch } from '../protocol/gossip/batch.ts';
import { decodeRecord, type Dot, type SignedRecord, type VerifiedRecord } from '../protocol/state/record.ts';
import { runToEnd } from '../protocol/cooperative-task.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import { encodeReply, encodeRequest } from '../protocol/sync/codec.ts';
import type { SyncReply, SyncRequest } from '../protocol/sync/messages.ts';
import { Intake } from './intake.ts';

const author = testIdentity(1);
const peer = testIdentity(2).id;
const root = '0'.repeat(64) as SyncRequest['root'];
const OPTIONS = {
  sliceSignatures: 4,
  partRecords: 8,
  unaskedPartRecords: 12,
  waitingMax: 20,
  waitingBytesMax: 1_000_000,
  backlogBytesMax: 1_000,
  signatureMs: 0,
};

describe('the intake', () => {
  it('passes on verified records in the order of the message, whatever the order of the verdicts', async () => {
    const made = make();
    const records = recordsOf(10);
    made.sink({ type: 'answered', peer, exchange: 7, bytes: reply(records), rttMs: 1 });
    await made.verifier.asked(3);
    expect(made.inputs).toEqual([]);
    for (const at of [2, 0, 1]) made.verifier.tell(at);
    expect(keysIn(made.inputs)).toEqual([records.map(({ key }) => key)]);
  });

  it('passes on a page in parts as it is verified, and says at once where the next page begins', async () => {
    const made = make();
    const records = recordsOf(20);
    const after = { author: author.id, sequence: 20 };
    made.sink({ type: 'answered', peer, exchange: 7, bytes: reply(records, after), rttMs: 1 });
    expect(made.inputs).toMatchObject([{ type: 'arriving', exchange: 7, after, records: [] }]);
    await made.verifier.asked(5);
    for (const at of [1, 0, 2, 3, 4]) made.verifier.tell(at);
    expect(made.inputs.map(({ type }) => type)).toEqual(['arriving', 'arriving', 'arriving', 'answered']);
    const keys = records.map(({ key }) => key);
    expect(keysIn(made.inputs)).toEqual([[], keys.slice(0, 8), keys.slice(8, 16), keys.slice(16)]);
  });

  it('keeps the order of the message across parts, when later records are verified first', async () => {
    const made = make();
    const records = recordsOf(20);
    made.sink({ type: 'answered', peer, exchange: 7, bytes: reply(records), rttMs: 1 });
    await made.verifier.asked(5);
    for (const at of [1, 2, 3, 0, 4]) made.verifier.tell(at);
    expect(keysIn(made.inputs).flat()).toEqual(records.map(({ key }) => key));
  });

  it('passes on pages in the order of arrival, whichever is verified first', async () => {
    const made = make();
    for (const exchange of [7, 8])
      made.sink({ type: 'answered', peer, exchange, bytes: reply(recordsOf(3)), rttMs: 1 });
    made.verifier.tell(1);
    expect(made.inputs).toEqual([]);
    made.verifier.tell(0);
    expect(made.inputs).toMatchObject([{ exchange: 7 }, { exchange: 8 }]);
  });

  it('drops and reports each record whose signature is not its author’s, and accepts the others', async () => {
    const made = make();
    const records = recordsOf(9);
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(records) });
    await made.verifier.asked(3);
    const bad = new Set([records[0], records[5], records[8]].map((record) => record?.id));
    for (const at of [0, 1, 2]) made.verifier.tell(at, (record) => !bad.has(record.id));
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
    for (const at of [0, 1]) made.verifier.tell(at);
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
    const made = make(records, OPTIONS.backlogBytesMax + 1);
    const answers: unknown[] = [];
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(records) });
    made.sink({ type: 'asked', peer, bytes: question(records), answer: (bytes) => answers.push(bytes) });
    made.sink({ type: 'answered', peer, exchange: 7, bytes: reply(records), rttMs: 1 });
    expect(made.inputs.map(({ type }) => type)).toEqual(['asking', 'answered']);
    expect(answers).toEqual([null]);
    expect(made.events).toMatchObject([{ reason: 'disk_behind' }, { reason: 'disk_behind' }]);
  });

  it('reports that a member is asking before its records are verified', async () => {
    const made = make();
    made.sink({ type: 'asked', peer, bytes: question(recordsOf(2)), answer: () => {} });
    await made.verifier.asked(1);
    expect(made.inputs.map(({ type }) => type)).toEqual(['asking']);
    made.verifier.tell(0);
    expect(made.inputs.map(({ type }) => type)).toEqual(['asking', 'asked']);
  });

  it('refuses a question with one wrong signature, because the answer refers to records by position', async () => {
    const made = make();
    const records = recordsOf(3);
    let answered: Uint8Array | null | undefined;
    made.sink({ type: 'asked', peer, bytes: question(records), answer: (bytes) => (answered = bytes) });
    await made.verifier.asked(1);
    made.verifier.tell(0, (record) => record.id !== records[1]?.id);
    expect(made.inputs.map(({ type }) => type)).toEqual(['asking']);
    expect(answered).toBeNull();
  });

  it('tells a member of another version why it is refused, in the words of that version', () => {
    const made = make();
    const older = question(recordsOf(1)).fill(2, 0, 1);
    let answered: Uint8Array | null = null;
    made.sink({ type: 'asked', peer, bytes: older, answer: (bytes) => (answered = bytes) });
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
    made.sink({ type: 'asked', peer, bytes: Uint8Array.from(bytes), answer: (one) => (answered = one) });
    expect(answered).toBeNull();
  });

  it('lets members pay for their questions on both lungs', () => {
    const made = make();
    const asked = { type: 'asked', peer, bytes: question([]), answer: () => {} } as const;
    made.sink(asked);
    made.overHttp(asked);
    expect(made.payers).toEqual([peer, peer]);
  });

  it('limits how many records wait: then it drops gossip and answers, and refuses questions', async () => {
    const made = make();
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(recordsOf(12)) });
    let refused: Uint8Array | null | undefined;
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(recordsOf(9)) });
    made.sink({ type: 'asked', peer, bytes: question(recordsOf(9)), answer: (bytes) => (refused = bytes) });
    made.sink({ type: 'answered', peer, exchange: 7, bytes: reply(recordsOf(9)), rttMs: 1 });
    expect(refused).toBeNull();
    expect(made.inputs.map(({ type }) => type)).toEqual(['asking', 'unanswered']);
    expect(made.events.map((event) => event.type === 'refused' && event.reason)).toEqual([
      'too_many_records_waiting',
      'too_many_records_waiting',
      'too_many_records_waiting',
    ]);
    await made.verifier.asked(3);
    made.verifier.tell(0);
    made.sink({ type: 'gossip', peer, bytes: encodeBatch(recordsOf(9)) });
    expect(made.events).toHaveLength(3);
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

  tell(at: number, isSound: (record: SignedRecord) => boolean = () => true): void {
    const batch = this.#batches[at];
    batch?.told(batch.records.map((record) => (isSound(record) ? (record as VerifiedRecord) : null)));
  }
}

/** @param known records that live here */
function make(known: readonly SignedRecord[] = [], backlogBytes = 0) {
  const inputs: Input[] = [];
  const events: LatticeEvent[] = [];
  const payers: string[] = [];
  const verifier = new HeldVerifier();
  const intake = new Intake(
    {
      driver: { failure: null, backlogBytes, expectAnswer: () => 1, dispatch: (input) => inputs.push(input) },
      core: { state: { record: (id) => known.find((record) => record.id === id) ?? null } },
      verifier,
      emit: (event) => events.push(event),
      met: () => {},
      turns: {
        take: (payer, { run }) => {
          payers.push(payer);
          run();
        },
        spend: (_payer, work) => work(),
        soon: (_payer, work) => work(),
        inPieces: (_payer, pieces, done) => done(runToEnd(pieces)),
        taken: () => {},
        charge: () => {},
        mayBeHeard: () => true,
      },
      logger: { error: () => {} },
    },
    OPTIONS,
  );
  return { sink: intake.sinkOf('p2p'), overHttp: intake.sinkOf('http'), inputs, events, verifier, payers };
}

function recordsOf(count: number): readonly SignedRecord[] {
  return Array.from({ length: count }, (_, i) =>
    decodeRecord(testRecord({ author, key: `k${i}`, sequence: i + 1 }).bytes),
  );
}

function reply(records: readonly SignedRecord[], after: Dot | null = null): Uint8Array {
  const message: SyncReply = {
    type: 'missing',
    root,
    vector: new VersionVector(),
    after,
    left: 0,
    records,
  };
  return encodeReply(message);
}

function question(records: readonly SignedRecord[]): Uint8Array {
  const vector = new VersionVector();
  return encodeRequest({ type: 'delta', root, vector, after: null, bytesMax: 1, records });
}

/** Of the records in each input that has some. */
function keysIn(inputs: readonly Input[]): readonly (readonly string[])[] {
  return inputs.flatMap((input) => {
    const holder = 'message' in input ? input.message : input;
    return 'records' in holder ? [holder.records.map(({ key }) => key)] : [];
  });
}
