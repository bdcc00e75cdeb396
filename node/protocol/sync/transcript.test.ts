/**
 * `node/test/vectors/sync-v4.json`: the messages of two sessions, one for each way to find a difference, from fixed
 * states. Another implementation that starts from the same records must send these bytes.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { NodeId } from '../ids.ts';
import { decodeRecord, type VerifiedRecord } from '../state/record.ts';
import { Replica, REPLICA_DEFAULTS } from '../state/replica.ts';
import { testCommits, testIdentity, testRecord } from '../../../test/support/records.ts';
import { VersionVector } from '../state/version-vector.ts';
import { createSyncResponse } from './responder.ts';
import { decodeSyncResponse, decodeSyncRequest, encodeSyncResponse, encodeSyncRequest } from './codec.ts';
import { ExchangedDots, SOLE_SESSION_SHARE } from './delta.ts';
import { NO_TRANSFER_LIMITS } from './transfer-limits.ts';
import { RESPONDER_DEFAULTS, SESSION_DEFAULTS } from './options.ts';
import { getMessageRecords, type SyncResponse, type SyncRequest } from './messages.ts';
import { Session } from './session.ts';

interface Transcript {
  readonly name: string;
  /** canonical records in hex */
  readonly asker: readonly string[];
  readonly answerer: readonly string[];
  /** question, reply, question, …; kind and hex */
  readonly messages: readonly (readonly [string, string])[];
  readonly root: string;
}

const FILE = fileURLToPath(new URL('../../test/vectors/sync-v4.json', import.meta.url));
const NOW = 1_767_225_600_000;

const shared = testCommits(testIdentity(1), [40], 'shared/').flat();
const onlyAsker = records(2, 'asker', 3);
const onlyAnswerer = testCommits(testIdentity(3), [1, 4], 'answerer/').flat();

describe('transcripts of anti-entropy', () => {
  const made = [
    transcript('version vectors', { isExplained: true }),
    transcript('descent', { isExplained: false }),
  ];
  const kept = JSON.parse(readFileSync(FILE, 'utf8')) as readonly Transcript[];

  it.each(made.map((one) => [one.name, one] as const))('%s: says the same bytes as ever', (name, one) => {
    expect(one).toEqual(kept.find((known) => known.name === name));
  });

  it.each(kept.map((one) => [one.name, one] as const))('%s: every message reads back', (_name, one) => {
    expect(one.messages.length).toBeGreaterThan(1);
    for (const [i, [kind, hex]] of one.messages.entries()) {
      const bytes = new Uint8Array(Buffer.from(hex, 'hex'));
      const message = i % 2 === 0 ? decodeSyncRequest(bytes) : decodeSyncResponse(bytes);
      expect(message.type).toBe(kind);
    }
  });

  it('covers every kind of message but the refusal', () => {
    const kinds = new Set(kept.flatMap(({ messages }) => messages.map(([kind]) => kind)));
    expect([...kinds].toSorted()).toEqual([
      'compare',
      'delta',
      'differences',
      'missing',
      'transfer',
      'transferred',
    ]);
  });
});

function transcript(name: string, { isExplained }: { readonly isExplained: boolean }): Transcript {
  const asker = replica(4, onlyAsker);
  const answerer = replica(5, onlyAnswerer);
  const exchangedDots = new ExchangedDots();
  if (!isExplained) {
    exchangedDots.onPeerVector(answerer.vector.clone(), answerer.getRoot());
    exchangedDots.pulledDots.join(answerer.vector);
    exchangedDots.pushedDots.join(asker.vector);
  }
  const roots = { local: asker.getRoot(), remote: answerer.getRoot() };
  const session = new Session(
    {
      peer: 'peer' as NodeId,
      lung: 'http',
      startedAt: 0,
      roots,
      exchangedDots,
      limits: NO_TRANSFER_LIMITS,
      share: SOLE_SESSION_SHARE,
      isStuck: false,
    },
    SESSION_DEFAULTS,
  );
  const messages: [string, string][] = [];
  for (
    let question = session.createNextRequest(asker);
    question !== null;
    question = session.createNextRequest(asker)
  ) {
    mergeAll(answerer, question);
    const reply = createSyncResponse(
      question,
      { refused: 0, covered: [] },
      new VersionVector(),
      answerer,
      RESPONDER_DEFAULTS,
    );
    mergeAll(asker, reply);
    messages.push(
      [question.type, hexOf(encodeSyncRequest(question))],
      [reply.type, hexOf(encodeSyncResponse(reply))],
    );
    expect(session.onResponse(reply, asker)).toBeNull();
  }
  expect(asker.getRoot()).toBe(answerer.getRoot());
  return {
    name,
    asker: [...shared, ...onlyAsker].map(({ bytes }) => hexOf(bytes)),
    answerer: [...shared, ...onlyAnswerer].map(({ bytes }) => hexOf(bytes)),
    messages,
    root: asker.getRoot(),
  };
}

function replica(n: number, own: readonly VerifiedRecord[]): Replica {
  const identity = testIdentity(n);
  const modules = { self: identity.id, sign: (bytes: Uint8Array) => identity.sign(bytes) };
  const made = new Replica(modules, REPLICA_DEFAULTS);
  for (const record of [...shared, ...own]) made.merge(record, NOW);
  return made;
}

function records(author: number, prefix: string, count: number): readonly VerifiedRecord[] {
  return Array.from({ length: count }, (_, i) =>
    testRecord({
      author: testIdentity(author),
      key: `${prefix}/${i}`,
      value: String(i),
      sequence: i + 1,
      stamp: { wallMs: 1_000 + i, counter: 0 },
    }),
  );
}

function mergeAll(target: Replica, message: SyncRequest | SyncResponse): void {
  for (const { bytes } of getMessageRecords(message))
    target.merge(decodeRecord(bytes) as VerifiedRecord, NOW);
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
