import type { Digest } from '../protocol/ids.ts';
import { Loss } from '../protocol/state/loss.ts';
import { Replica, REPLICA_DEFAULTS } from '../protocol/state/replica.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import { HandClock } from '../../test/support/hand-clock.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { StoreRepair, type StoreRepairModules } from './store-repair.ts';

const LOST = testRecord({ author: testIdentity(1) });
const ids = [2, 3, 4, 5].map((n) => testIdentity(n).id);

describe('a node whose store lost a record', () => {
  it('does not serve because one member repeats its root', async () => {
    const { pass, says, repair } = damaged();
    says(0, 'ours');
    await pass(29_000);
    expect(repair.reason).not.toBeNull();
  });

  it('serves once most members had its root, one after the other', async () => {
    const { pass, says, repair } = damaged();
    for (const member of [0, 1, 2]) {
      expect(repair.reason).not.toBeNull();
      says(member, 'ours');
      await pass(200);
      says(member, 'another');
    }
    expect(repair.reason).toBeNull();
  });

  it('serves as soon as the record is back', async () => {
    const { pass, replica, repair } = damaged();
    replica.merge(LOST, LOST.stamp.wallMs);
    await pass(200);
    expect(repair.reason).toBeNull();
  });

  it('does not wait for ever for members that are gone', async () => {
    const { pass, says, repair } = damaged();
    for (const member of [2, 3]) says(member, 'gone');
    for (const member of [0, 1]) says(member, 'ours');
    await pass(29_000);
    expect(repair.reason).not.toBeNull();
    await pass(2_000);
    expect(repair.reason).toBeNull();
  });

  it('does not believe the only member that is there, however long the others are away', async () => {
    const { pass, says, repair, members } = damaged();
    for (const member of [1, 2, 3]) says(member, 'gone');
    says(0, 'ours');
    await pass(600_000);
    expect(repair.reason).not.toBeNull();
    // An operator has said that the others will not come back.
    members.others = 1;
    await pass(200);
    expect(repair.reason).toBeNull();
  });
});

describe('a damaged node whose root never equals that of a member', () => {
  it('serves once most members have caught up with it twice', async () => {
    const { catchUp, repair } = damaged();
    await catchUp(3);
    expect(repair.reason).not.toBeNull();
    await catchUp(3);
    expect(repair.reason).toBeNull();
  });

  it.each([
    ['are no majority', 2, {}],
    ['are healing too', 4, { isHealing: true }],
    ['have not seen the lost record', 4, { seen: new VersionVector() }],
  ])('does not believe members that %s', async (_what, count, report) => {
    const { catchUp, repair, peers } = damaged();
    for (const peer of peers) Object.assign(peer, report);
    for (let round = 0; round < 5; round += 1) await catchUp(count);
    expect(repair.reason).not.toBeNull();
  });
});

describe('a damaged node whose members each missed an overwritten record', () => {
  it.each([
    { missed: [2, 3, 4, 5], serves: true },
    { missed: [2, 3, 4, 2], serves: false },
  ])('needs a majority for each record: $missed', async ({ missed, serves }) => {
    const all = [1, 2, 3, 4, 5];
    const { pass, says, repair, peers } = damaged(vectorOf(all));
    for (const [member, peer] of peers.entries()) {
      peer.seen = vectorOf(all.filter((sequence) => sequence !== missed[member]));
      says(member, 'ours');
    }
    await pass(200);
    expect(repair.reason === null).toBe(serves);
  });
});

function vectorOf(sequences: readonly number[]): VersionVector {
  const vector = new VersionVector();
  for (const sequence of sequences) vector.add({ ...LOST.dot, sequence });
  return vector;
}

/** @param seen the node's version vector from before the loss */
function damaged(seen = vectorOf([LOST.dot.sequence])) {
  const identity = testIdentity(9);
  const self = identity.id;
  const sign = (bytes: Uint8Array): Uint8Array => identity.sign(bytes);
  const replica = new Replica({ self, sign }, REPLICA_DEFAULTS);
  const loss = new Loss({ seen, sound: new VersionVector(), records: 1, dots: [] });
  const link = { state: 'alive', lastHeardMs: 0, rttMs: 1 } as const;
  const peers = ids.map((id) => ({
    id,
    root: 'ff'.repeat(32) as Digest,
    isHealing: false,
    seen,
    stableSerial: 0,
    p2p: { ...link, state: 'alive' as 'alive' | 'dead' },
    http: { ...link, state: 'dead' as const },
  }));
  const clock = new HandClock();
  const logger = { error: ignore, warn: ignore, info: ignore, debug: ignore };
  const members = { others: ids.length };
  const modules: StoreRepairModules = {
    state: replica,
    peers: () => peers,
    others: () => members.others,
    settled: () => true,
    clearDamage: async () => undefined,
    healed: ignore,
    clock,
    logger,
  };
  const repair = new StoreRepair(modules, { loss, faults: [] });
  repair.start();
  const says = (member: number, root: 'ours' | 'another' | 'gone'): void => {
    const peer = peers[member];
    if (peer === undefined) throw new RangeError(`no member ${member}`);
    peer.root = root === 'ours' ? replica.root() : ('ff'.repeat(32) as Digest);
    peer.p2p.state = root === 'gone' ? 'dead' : 'alive';
  };
  const pass = async (ms: number): Promise<void> => {
    clock.pass(ms);
    await new Promise((resolve) => setImmediate(resolve));
  };
  /** A record arrives, and this many members catch up. */
  const catchUp = async (count: number): Promise<void> => {
    await pass(200);
    const record = testRecord({
      author: testIdentity(20 + replica.lastSerial),
      key: `k${replica.lastSerial}`,
    });
    replica.merge(record, record.stamp.wallMs);
    for (const peer of peers.slice(0, count)) peer.stableSerial = replica.lastSerial;
    await pass(200);
  };
  return { replica, repair, says, pass, members, peers, catchUp };
}

function ignore(): void {
  // not looked at
}
