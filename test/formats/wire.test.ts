/**
 * Every kind of message between members: its bytes of 1.0 decode to these fields, and the fields encode to those bytes.
 * node/test/vectors fixes what is inside: records, commits, merges, roots and whole sessions.
 */
import { hash } from 'node:crypto';
import { deriveScopedKey } from '../../node/config/scope.ts';
import { deriveClusterKey } from '../../node/config/secrets.ts';
import { DuplicateIdDetector } from '../../node/lungs/http/duplicate-id-detector.ts';
import { deriveMemberKey, PORT_HEADER, formatStateFlags } from '../../node/lungs/http/member-protocol.ts';
import { decryptMessage, encryptMessage } from '../../node/lungs/http/noise/message.ts';
import { decodeMembers, encodeMembers } from '../../node/lungs/p2p/peers/peer-exchange.ts';
import { deriveNetworkKey } from '../../node/lungs/p2p/private-network/keys.ts';
import { FrameDecoder, encodeFrame } from '../../node/lungs/p2p/streams/framing.ts';
import { decodeHeartbeat, encodeHeartbeat, type Heartbeat } from '../../node/lungs/p2p/streams/heartbeats.ts';
import { extractGossipPayload, prependRecipients } from '../../node/lungs/p2p/streams/recipients.ts';
import { BackupWriter } from '../../node/protocol/backup/format.ts';
import * as gossip from '../../node/protocol/gossip/batch.ts';
import type { Digest } from '../../node/protocol/ids.ts';
import { createAuditEndEntry } from '../../node/protocol/members/audit-end.ts';
import { createCertificateEntry } from '../../node/protocol/members/certificate.ts';
import { createDepartureEntry } from '../../node/protocol/members/departure.ts';
import { createSuspectsEntry } from '../../node/protocol/members/suspects.ts';
import { Zones } from '../../node/protocol/members/zones.ts';
import { VersionVector } from '../../node/protocol/state/version-vector.ts';
import * as sync from '../../node/protocol/sync/codec.ts';
import { testCommits, testIdentity, testRecord } from '../support/records.ts';
import { frozen, hex, PASSPHRASE, wire } from './fixtures.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const root = 'ab'.repeat(32) as Digest;
const signature = Buffer.alloc(64, 5);
const body = Buffer.from('body');
const after = { author: ada.id, sequence: 300 };
const records = [
  ...testCommits(ada, [3]).flat().slice(1),
  testRecord({ author: bob, key: 'gone', value: null, context: [after] }),
  testRecord({ author: bob, sequence: 2, expiresAt: 2 ** 47 }),
];
const ids = records.map(({ id }) => id);
const vector = VersionVector.fromRange(ada.id, 1, 200);
for (const dot of [after, { author: bob.id, sequence: 2 ** 50 }]) vector.add(dot);

describe('anti-entropy', () => {
  keeps(sync.encodeSyncRequest, sync.decodeSyncRequest, {
    delta: { type: 'delta', root, vector, after, bytesMax: 16_384, records },
    compare: { type: 'compare', root, subtrees: [{ prefix: '0f', digest: root }] },
    transfer: { type: 'transfer', root, want: ids, records },
  });
  const digests = Array.from({ length: 16 }, (_, i) => i.toString(16).repeat(64) as Digest);
  const differences = [
    { kind: 'children', prefix: '', digests },
    { kind: 'entries', prefix: 'a', ids },
  ] as const;
  const counts = { answered: 4, refused: 1, covered: [2, 7] };
  keeps(sync.encodeSyncResponse, sync.decodeSyncResponse, {
    missing: { type: 'missing', root, vector, after: null, left: 9, records },
    differences: { type: 'differences', root, answered: 3, differences },
    transferred: { type: 'transferred', root, ...counts, acknowledgement: signature, records },
    refused: { type: 'refused', reason: 'busy' },
  });
});

describe('the P2P lung', () => {
  const awaited = { by: ada.id, number: 300 };
  keeps((batch: gossip.GossipBatch) => gossip.encodeBatch(batch.records, batch.awaited), gossip.decodeBatch, {
    batch: { records, awaited: null },
    'awaited batch': { records, awaited },
  });
  keeps(gossip.encodeAcknowledgement, gossip.decodeAcknowledgement, { ack: { number: 300, signature } });
  keeps(gossip.encodeRelayed, gossip.decodeRelayed, {
    'relayed acks': { ...awaited, signatures: [{ member: bob.id, signature }] },
  });
  keeps((bytes: Uint8Array) => prependRecipients([ada.id, bob.id], bytes), extractGossipPayload, {
    recipients: body,
  });
  keeps(encodeFrame, (bytes) => new FrameDecoder(4).push(bytes)[0], { frame: body });
  keeps(encodeMembers, decodeMembers, {
    members: [{ peer: bob.id, addresses: ['/ip4/192.0.2.1/tcp/9000', 'http://192.0.2.1:8000'] }],
  });
  keeps(encodeHeartbeat, decodeHeartbeat, {
    'first beat': { ...beat({ wallMs: null }), echo: null },
    'watching beat': beat({ isWatching: true }),
    'resting beat': beat({ isResting: true }),
    'healing beat': beat({ isHealing: true }),
    'lazy beat': beat({ isLazy: true }),
    'catching-up beat': beat({ isCatchingUp: true, isWaiting: false }),
    'waiting beat': beat({ isCatchingUp: true, isWaiting: true }),
    'beat with a first part': beat({}, { dots: vector, isAddition: false, hasMore: true }),
    'beat with a last part': beat({}, { dots: vector, isAddition: true, hasMore: false }),
  });
});

describe('the HTTP lung', () => {
  const key = Buffer.alloc(32, 7);
  const number = 70_000;
  keeps(encryptMessage.bind(null, key, number), decryptMessage.bind(null, key, number), {
    'encrypted message': { head: { status: 200, headers: {} }, body },
  });

  it('cuts a long message into the same parts', () => {
    const long = encryptMessage(key, number, { head: {}, body: Buffer.alloc(140_000) });
    expectWire('hash of a long message', hash('sha256', long, 'buffer'));
  });

  it('writes the same headers', () => {
    const clock = { getMonotonicMs: () => 0 };
    const own = { self: ada.id, instanceId: 'a'.repeat(32), startedAtMs: 1_000 };
    const detector = new DuplicateIdDetector({ ...own, clock, sign: (bytes) => ada.sign(bytes) });
    detector.handleHeaders(bob.id, `${'b'.repeat(32)} 2000`, `${'c'.repeat(32)} 3000`);
    detector.handleHeaders(bob.id, `${'d'.repeat(32)} 4000`, '');
    expect(detector.createHeaders(bob.id)).toEqual(frozen('headers.json'));
    const flags = { isHealing: true, isCatchingUp: true, isWaiting: true };
    expect([PORT_HEADER, formatStateFlags(flags)]).toEqual(['aethel-port', ';healing;catching-up;waiting']);
  });
});

it('derives the same keys', () => {
  const key = deriveClusterKey({ bytes: Buffer.from(PASSPHRASE) });
  expectWire('cluster key', key);
  expectWire('cluster key', deriveClusterKey({ bytes: Buffer.from(hex(key)) }));
  expectWire('cluster key', deriveScopedKey(key, { topic: 'aethel/lattice/v1', name: null }));
  expectWire('key with a name', deriveScopedKey(key, { topic: 'aethel/lattice/v1', name: 'bank' }));
  expectWire('key with a topic', deriveScopedKey(key, { topic: 'other', name: null }));
  expectWire('network key', deriveNetworkKey(key));
  expectWire('http key', deriveMemberKey(key).psk);
});

it('writes the same reserved entries', () => {
  const entries = [
    ...(['admit', 'revoke', 'forget'] as const).map((word) => createCertificateEntry(ada.id, bob.id, word)),
    createDepartureEntry(ada.id, 'leaving'),
    // Stores may still hold this notice of a clean stop, which means nothing for the member list.
    { ...createDepartureEntry(ada.id, null), value: '{"version":1,"returns":true}' },
    createDepartureEntry(ada.id, 'left'),
    ...new Zones(
      { self: ada.id, replica: { getLiveRecords: () => [] }, onZoneChanged: () => undefined },
      'lisbon',
    ).pendingEntries,
    createSuspectsEntry(ada.id, new Map([[bob.id, 7]])),
    createAuditEndEntry(ada.id, root),
  ];
  expect(entries).toEqual(frozen('reserved.json'));
});

it('resumes a backup with the same part', () =>
  expectWire('held', new BackupWriter().encodeReceivedIds(ids)));

function keeps<T>(
  encode: (message: T) => Uint8Array,
  decode: (bytes: Uint8Array) => unknown,
  messages: Readonly<Record<string, NoInfer<T>>>,
): void {
  it.each(Object.entries(messages))('keeps the bytes of: %s', (name, message) => {
    expectWire(name, encode(message));
    const decoded = decode(wire(name));
    expect(plain(decoded)).toEqual(plain(message));
    expectWire(name, encode(decoded as T));
  });
}

function expectWire(name: string, bytes: Uint8Array): void {
  expect(hex(bytes)).toBe(hex(wire(name)));
}

/** Records and vectors have private fields, which `toEqual` does not see. */
function plain(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (ArrayBuffer.isView(value)) return hex(value as Uint8Array);
  if (value instanceof VersionVector) return value.equals(vector);
  if ('bytes' in value) return plain(value.bytes);
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]));
}

function beat(more: Partial<Heartbeat['beacon']>, part: Heartbeat['part'] = null): Heartbeat {
  const flags = { isWatching: false, isResting: false, isHealing: false };
  const beacon = { root, records: 42, wallMs: 1_800_000_000_000, ...flags, ...more };
  return { sequence: 7, sentMs: 1_234.5, echo: { sentMs: 99.25, holdMs: 3.5 }, beacon, part };
}
