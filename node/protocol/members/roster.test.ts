/** Whom a member admits, how fast, and whose certificates it believes. */
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { Effect, Input } from '../inputs-effects.ts';
import { MemberTable } from '../contact/members.ts';
import type { NodeId } from '../ids.ts';
import { POLICY_DEFAULTS } from '../defaults.ts';
import { verifyRecord, type SignedRecord } from '../state/record.ts';
import { Replica, REPLICA_DEFAULTS } from '../state/replica.ts';
import { getReservedPrefix } from '../state/reserved.ts';
import { Step } from '../step.ts';
import { ADMISSION_VALUE, signCertificate, type MemberAction } from './certificate.ts';
import type { MembershipOptions } from './options.ts';
import { Roster } from './roster.ts';
import { Suspicions } from './suspicions.ts';
import { Zones } from './zones.ts';

const operator = testIdentity(50);
const options = { ...POLICY_DEFAULTS, admission: 'key', foundingPeriodMs: 0 } as const;
const names = Array.from({ length: 20 }, (_, i) => testIdentity(100 + i).id);

describe('a member', () => {
  it('admits four newcomers at once, and then one a second', () => {
    const node = new Node(1, { maxSimultaneousAdmitters: 99 });
    expect(names.filter((id) => node.meets(id, 0))).toHaveLength(4);
    expect(node.roster.count).toBe(5);
    expect(names.filter((id) => node.meets(id, 900))).toHaveLength(0);
    expect(names.filter((id) => node.meets(id, 2_000))).toHaveLength(2);
    expect(names.filter((id) => node.meets(id, 60_000))).toHaveLength(4);
  });

  it('admits whoever it meets in the first moments, up to a limit', () => {
    const node = new Node(1, { foundingPeriodMs: 10_000, maxFounders: 15 });
    expect(names.filter((id) => node.meets(id, 0))).toHaveLength(15);
    expect(names.filter((id) => node.meets(id, 9_999))).toHaveLength(0);
    expect(node.meets(names[15], 10_000)).toBe(false);
  });

  it('admits nobody twice, and nobody beyond the limit, and says so once', () => {
    const node = new Node(1, { maxMembers: 3 });
    expect(names.slice(0, 2).map((id) => node.meets(id, 0))).toEqual([true, true]);
    expect(names.slice(0, 4).map((id) => node.meets(id, 5_000))).toEqual([false, false, false, false]);
    expect(node.refusals).toEqual(['too_many_members']);
  });

  it('admits nobody whose clock is wrong, and nobody while it may not write', () => {
    const node = new Node(1);
    node.hasOurTime = false;
    expect(node.meets(testIdentity(2).id, 0)).toBe(false);
    expect(node.refusals).toEqual(['wrong_clock']);
    node.hasOurTime = true;
    node.mayWrite = false;
    expect(node.meets(testIdentity(2).id, 0)).toBe(false);
    node.mayWrite = true;
    expect(node.meets(testIdentity(2).id, 0)).toBe(true);
  });

  it('admits a newcomer only once it has reported its clock', () => {
    const node = new Node(1);
    const [newcomer] = names;
    node.hasOurTime = null;
    expect([node.meets(newcomer, 0), node.meets(newcomer, 60_000)]).toEqual([false, false]);
    node.hasOurTime = true;
    expect(node.meets(newcomer, 60_000)).toBe(true);
  });

  it('takes its turn in a large cluster, after those with lesser names', () => {
    const node = new Node(1, { maxSimultaneousAdmitters: 3, turnMs: 500 });
    for (const id of names.slice(0, 3)) node.meets(id, 0);
    const before = names.slice(0, 3).filter((id) => id < node.id).length;
    expect(before).toBeGreaterThan(0);
    const newcomer = testIdentity(9).id;
    expect(node.meets(newcomer, 10_000)).toBe(false);
    expect(node.meets(newcomer, 10_000 + before * 500 - 1)).toBe(false);
    expect(node.meets(newcomer, 10_000 + before * 500)).toBe(true);
  });

  it('believes certificates of members only, whenever they come', () => {
    const one = new Node(1);
    const two = new Node(2);
    const stranger = new Node(3);
    stranger.meets(names[0], 0);
    two.meets(names[1], 0);
    one.learns([...stranger.written, ...two.written]);
    expect(one.roster.createReport()).toMatchObject({ admitted: 1, counted: 1 });
    one.meets(two.id, 0);
    expect(one.roster.createReport()).toMatchObject({ admitted: 3, counted: 3, majority: 2 });
    expect(one.presence.has(names[1] as NodeId)).toBe(true);
    expect(one.presence.has(names[0] as NodeId)).toBe(false);
  });

  it('admits nobody where there is an operator, and believes only the operator', () => {
    const node = new Node(1, { operator: operator.id });
    expect(node.meets(names[0], 0)).toBe(false);
    expect(node.refusals).toEqual(['not_admitted']);
    expect(node.roster.createReport()).toMatchObject({ admitted: 0, isMember: false });
    expect(names.some((id) => node.roster.isNonMember(id))).toBe(false);
    const ids = [node.id, testIdentity(2).id, testIdentity(3).id];
    node.learns(ids.map((id, i) => signCertificate(operator, id, 'admit', 900, i)));
    expect(node.roster.createReport()).toMatchObject({ admitted: 3, isMember: true, counted: 3 });
    expect(names.every((id) => node.roster.isNonMember(id))).toBe(true);
    // A member that certifies others says nothing.
    const liar = new Node(2);
    for (const id of names.slice(0, 4)) liar.meets(id, 0);
    node.learns(liar.written);
    expect(node.roster.createReport()).toMatchObject({ admitted: 3, counted: 3 });
    node.learns([signCertificate(operator, node.id, 'revoke', 950)]);
    expect(node.roster.createReport()).toMatchObject({ admitted: 2, isMember: false });
  });

  it('keeps the members that send it the list, although other certificates arrive first', () => {
    const node = new Node(1, { operator: operator.id });
    const [member, gone, stranger] = [2, 3, 4].map((n) => testIdentity(n).id) as [NodeId, NodeId, NodeId];
    node.linked = [member, stranger];
    node.learns([signCertificate(operator, gone, 'forget', 960)]);
    node.learns([signCertificate(operator, node.id, 'admit', 950)]);
    node.at(5_000);
    expect([node.hears(member), node.linked]).toEqual([true, [member, stranger]]);
    node.learns([signCertificate(operator, member, 'admit', 900)]);
    expect([node.hears(member), node.hears(stranger)]).toEqual([true, false]);
  });

  it('cuts off all that it hears if it has caught up and the list has none of them', () => {
    const node = new Node(1, { operator: operator.id });
    const stranger = testIdentity(4).id;
    node.linked = [stranger];
    node.learns([signCertificate(operator, node.id, 'admit', 950)]);
    node.hasCaughtUp = true;
    node.at(5_000);
    expect(node.hears(stranger)).toBe(false);
  });

  it('cuts off whom the operator revokes, after a moment in which it hears of it, and takes it back', () => {
    const node = new Node(1, { operator: operator.id });
    const kept = testIdentity(2).id;
    const revoked = testIdentity(3).id;
    node.learns([node.id, kept, revoked].map((id, i) => signCertificate(operator, id, 'admit', 900, i)));
    node.linked = [kept, revoked];
    node.at(1_000);
    node.learns([signCertificate(operator, revoked, 'revoke', 950)]);
    expect(node.roster.createReport()).toMatchObject({ counted: 2 });
    expect(node.hears(revoked)).toBe(true);
    node.at(1_200);
    expect(node.linked).toEqual([kept, revoked]);
    node.at(1_300);
    expect(node.linked).toEqual([kept]);
    expect([node.hears(revoked), node.hears(kept)]).toEqual([false, true]);
    // A connection that opened before becomes a link only now.
    const late = { type: 'link', peer: revoked, lung: 'p2p', state: 'up', reason: '' } as const;
    expect(node.turnedAway(late)).toEqual([{ type: 'reset', peer: revoked, lung: 'p2p' }]);
    // Its address over HTTP is remembered, because the lung does not report it again.
    node.learns([signCertificate(operator, revoked, 'admit', 960)]);
    expect(node.linked).toEqual([kept, revoked]);
    expect(node.hears(revoked)).toBe(true);
  });

  it('cuts a revoked member off in time, although it keeps writing reserved keys', () => {
    const node = new Node(1, { operator: operator.id });
    const liar = testIdentity(3);
    node.learns([node.id, liar.id].map((id, i) => signCertificate(operator, id, 'admit', 900, i)));
    node.linked = [liar.id];
    node.at(1_000);
    node.learns([signCertificate(operator, liar.id, 'revoke', 950)]);
    for (let n = 1; n <= 3; n += 1) {
      node.at(1_000 + 100 * n);
      node.learns([testRecord({ author: liar, key: `${getReservedPrefix(liar.id)}x${n}`, sequence: n })]);
    }
    expect(node.linked).toEqual([]);
  });

  it('does not admit a member again that it has just revoked', () => {
    const node = new Node(1);
    const [first, second] = names;
    node.linked = names.slice(0, 2);
    for (const id of node.linked) node.meets(id, 0);
    for (const id of [first, second]) node.isTold('revoke', id);
    expect(node.meets(second, 100)).toBe(false);
  });

  it('takes no certificate for a name with characters outside base58', () => {
    const node = new Node(1);
    const liar = testIdentity(2);
    node.meets(liar.id, 0);
    const aliases = [`1\u0100${liar.id.slice(1)}`, `${liar.id.slice(0, -1)}\u0100`];
    const keys = aliases.map((alias) => `${getReservedPrefix(liar.id)}member/${alias}`);
    node.learns(
      keys.map((key, n) => testRecord({ author: liar, key, value: ADMISSION_VALUE, sequence: n + 1 })),
    );
    expect(node.roster.count).toBe(2);
  });

  it('stays revoked when an older certificate comes again', () => {
    const node = new Node(1, { operator: operator.id });
    const [admitted, revoked] = (['admit', 'revoke'] as const).map((word, i) =>
      signCertificate(operator, node.id, word, 900 + i),
    );
    for (const records of [[revoked], [admitted]])
      node.learns(records.filter((record) => record !== undefined));
    expect(node.roster.isMember).toBe(false);
  });

  it('forgets whom it is told to forget, also if others admitted it, and admits it again when it is heard', () => {
    const one = new Node(1);
    const two = new Node(2);
    const [gone] = names;
    for (const id of [two.id, gone]) one.meets(id, 0);
    two.meets(gone, 0);
    one.learns(two.written);
    expect(one.roster.createReport()).toMatchObject({ admitted: 3, counted: 3 });
    one.isTold('forget', gone);
    expect(one.roster.createReport()).toMatchObject({ admitted: 2, counted: 2, majority: 2 });
    expect(one.hears(gone as NodeId)).toBe(true);
    expect(one.meets(gone, 10_000)).toBe(true);
    expect(one.roster.createReport()).toMatchObject({ admitted: 3, counted: 3 });
  });

  it('believes nobody who puts out members', () => {
    const one = new Node(1);
    const two = new Node(2);
    for (const id of [two.id, names[0]]) one.meets(id, 0);
    for (const word of ['forget', 'revoke'] as const) two.isTold(word, names[0]);
    one.learns(two.written);
    expect(one.roster.createReport()).toMatchObject({ admitted: 3, counted: 3 });
  });

  it('puts out a liar with all whom it invented, and keeps whom it heard itself', () => {
    const node = new Node(1);
    const liar = new Node(2, { foundingPeriodMs: 10_000 });
    const [real] = names;
    for (const id of names) liar.meets(id, 0);
    node.meets(liar.id, 0);
    node.learns(liar.written);
    // Certificates of a stranger do not hide who invented them.
    const stranger = new Node(3, { foundingPeriodMs: 10_000 });
    for (const id of names) stranger.meets(id, 0);
    node.learns(stranger.written);
    node.presence.markSeen(real as NodeId, 1_000);
    const suspects = [{ id: liar.id, members: names.length - 1 }];
    expect(node.roster.createReport()).toMatchObject({ counted: 22, majority: 12, suspects });
    node.isTold('revoke', liar.id);
    expect(node.roster.createReport()).toMatchObject({ admitted: 2, counted: 2, suspects: [] });
    expect(node.presence.has(real as NodeId)).toBe(true);
    expect(node.hears(liar.id)).toBe(false);
    expect(node.hears(names[1] as NodeId)).toBe(true);
    node.isTold('admit', liar.id);
    expect(node.hears(liar.id)).toBe(true);
    expect(node.roster.count).toBe(22);
  });

  it('no longer counts whom only somebody admitted who is no member any more', () => {
    const one = new Node(1);
    const two = new Node(2);
    one.meets(two.id, 0);
    two.meets(names[0], 0);
    one.learns(two.written);
    expect(one.roster.count).toBe(3);
    const [certificate] = one.written;
    one.replica.write([{ key: certificate?.key ?? '', value: null }], null, 2_000);
    one.roster.onStepEnd();
    expect(one.roster.createReport()).toMatchObject({ admitted: 1, counted: 1 });
  });
});

/** The module with a real replica; what it writes is known at once, as at the end of a step. */
class Node {
  readonly id: NodeId;
  readonly replica: Replica;
  readonly presence = new MemberTable(options);
  readonly roster: Roster;
  readonly written: SignedRecord[] = [];
  readonly refusals: string[] = [];
  hasOurTime: boolean | null = true;
  mayWrite = true;
  hasCaughtUp = false;
  linked: readonly NodeId[] = [];
  readonly #step = new Step();

  constructor(n: number, some: Partial<MembershipOptions> = {}) {
    const identity = testIdentity(n);
    const { id } = identity;
    const sign = (bytes: Uint8Array): Uint8Array => identity.sign(bytes);
    this.id = id;
    this.replica = new Replica({ self: id, sign }, REPLICA_DEFAULTS);
    const view = {
      activeMembers: null,
      membersWithUrl: new Set<NodeId>(),
      hasAddress: () => true,
      isDown: () => false,
      invalidate: () => undefined,
    };
    this.roster = new Roster(
      {
        step: this.#step,
        self: id,
        replica: this.replica,
        presence: this.presence,
        zones: new Zones({ self: id, replica: this.replica, onZoneChanged: () => undefined }, null),
        contact: {
          listPeerIds: () => this.linked,
          expel: (id) => {
            this.linked = this.linked.filter((one) => one !== id);
            return true;
          },
          handleLinkUp: ({ peer }) => {
            this.linked = [...this.linked, peer];
          },
        },
        view,
        suspicions: new Suspicions(
          {
            self: id,
            step: this.#step,
            replica: this.replica,
            view,
            members: this.presence,
            wasSeenRecently: () => true,
          },
          options,
        ),
        isPresumedUp: () => false,
        requestTick: () => undefined,
        wasSeenRecently: () => true,
        hasCaughtUp: () => this.hasCaughtUp,
        hasMemberList: () => true,
        countsForQuorum: () => true,
        isExpectedToRespond: () => true,
        isClockInSync: () => this.hasOurTime,
        computeMajoritySize: (count) => Math.floor(count / 2) + 1,
        mayWrite: () => this.mayWrite,
      },
      { ...options, ...some },
    );
  }

  /** @returns whether it was admitted */
  meets(id: NodeId | undefined, atMs: number): boolean {
    if (id === undefined) throw new Error('no name');
    this.#step.begin({ wallMs: atMs, monotonicMs: atMs });
    const records = this.roster.admitIfEligible(id, 'p2p');
    this.replica.seal();
    this.written.push(...records);
    this.roster.onStepEnd();
    for (const effect of this.#step.end())
      if (effect.type === 'emit' && effect.event.type === 'refused') this.refusals.push(effect.event.reason);
    return records.length > 0;
  }

  /** As the API does it. */
  isTold(action: MemberAction, about: NodeId | undefined): void {
    if (about === undefined) throw new Error('no name');
    const write = { request: 1, entries: [], precondition: null, acks: null };
    const entries = this.roster.createWriteEntries({ ...write, verdict: { action, nodeIds: [about] } });
    const result = this.replica.write(entries, null, 1_000);
    this.replica.seal();
    if (result.ok) this.written.push(...result.records);
    this.roster.onStepEnd();
  }

  /** A step at this time in which nothing comes. */
  at(ms: number): void {
    this.#step.begin({ wallMs: ms, monotonicMs: ms });
    this.roster.onStepEnd();
  }

  /** @returns what follows; null: it is not turned away */
  turnedAway(input: Input): readonly Effect[] | null {
    return this.roster.rejectIfFromNonMember(input) ? this.#step.end() : null;
  }

  hears(peer: NodeId): boolean {
    return !this.roster.rejectIfFromNonMember({
      type: 'peer-seen',
      peer,
      lung: 'p2p',
      rttMs: null,
      beacon: null,
    });
  }

  learns(records: readonly SignedRecord[]): void {
    for (const record of records) {
      const verified = verifyRecord(record);
      if (verified === null) throw new Error('a bad signature');
      this.replica.merge(verified, 1_000);
    }
    this.roster.onStepEnd();
  }
}
