/**
 * Two live processes with one identity find out about each other, directly or through a member. Restarts, replayed
 * headers and false claims do not count.
 */
import { createIdentityFromSeed, type SigningIdentity } from '../../protocol/state/signature.ts';
import {
  SENDER_INSTANCE_HEADER,
  DuplicateIdDetector,
  DUPLICATE_INSTANCES_HEADER,
  type AnnouncementHeaders,
  type DuplicateProcess,
} from './duplicate-id-detector.ts';

const ada = createIdentityFromSeed(Buffer.alloc(32, 1));
const ben = createIdentityFromSeed(Buffer.alloc(32, 2));
const T = 1_767_225_600_000;

describe('two processes with one identity', () => {
  it('are both informed by a member that hears both, and agree on the younger', () => {
    const older = holder(ada, 'a', T);
    const younger = holder(ada, 'b', T + 5_000);
    const member = holder(ben, 'c', T);
    for (let round = 0; round < 3; round += 1) {
      ask(older, member);
      ask(younger, member);
    }
    expect(older.twins).toEqual([
      { peer: ada.id, instance: younger.instance, sinceMs: T + 5_000, isOlder: false },
    ]);
    expect(younger.twins).toEqual([{ peer: ada.id, instance: older.instance, sinceMs: T, isOlder: true }]);
    expect(member.twins).toMatchObject([{ peer: ada.id }]);
  });

  it('are informed however often the copy is started', () => {
    const older = holder(ada, 'a', T);
    const member = holder(ben, 'c', T);
    for (let life = 1; life <= 8; life += 1) {
      const copy = holder(ada, String(life), T + life);
      for (let round = 0; round < 4; round += 1) for (const one of [older, copy]) ask(one, member);
      expect(copy.twins).toContainEqual({
        peer: ada.id,
        instance: older.instance,
        sinceMs: T,
        isOlder: true,
      });
    }
    expect(member.twins).toHaveLength(1);
  });

  it('find out without a third when one of them asks the other', () => {
    const older = holder(ada, 'a', T);
    const younger = holder(ada, 'b', T + 1);
    ask(younger, older);
    ask(younger, older);
    expect(younger.twins).toMatchObject([{ isOlder: true }]);
    expect(older.twins).toMatchObject([{ isOlder: false }]);
    expect(younger.asked).toContain(ada.id);
  });

  it('agree when their clocks show the same time', () => {
    const one = holder(ada, 'a', T);
    const other = holder(ada, 'b', T);
    ask(other, one);
    ask(other, one);
    expect([one.twins, other.twins].map(([twin]) => twin?.isOlder)).toEqual([false, true]);
  });

  it('are asked again as soon as a member heard both, because there is news for each', () => {
    const older = holder(ada, 'a', T);
    const younger = holder(ada, 'b', T + 5);
    const member = holder(ben, 'c', T);
    ask(older, member);
    expect(member.asked).toEqual([]);
    ask(younger, member);
    expect(member.asked).toEqual([ada.id]);
    expect(younger.asked).toEqual([ben.id]);
  });
});

describe('a second process', () => {
  it('is not reported when a node restarts, however often, whatever headers of its earlier runs are replayed', () => {
    const member = holder(ben, 'c', T);
    const heard: { readonly toMember: AnnouncementHeaders; readonly toUs: AnnouncementHeaders }[] = [];
    for (let life = 0; life < 5; life += 1) {
      const node = holder(ada, String(life), T + life);
      for (let round = 0; round < 3; round += 1) heard.push(ask(node, member));
      for (const { toMember, toUs } of heard) {
        give(member, ada, toMember);
        give(node, ben, toUs);
        give(node, ada, toMember);
      }
      ask(node, member);
      expect(node.twins).toEqual([]);
    }
    expect(member.twins).toEqual([]);
  });

  it('is not reported because a member without our key claims that there is one', () => {
    const node = holder(ada, 'a', T);
    const instance = 'ef'.repeat(16);
    const text = Buffer.from(`aethel/holder/v1\n${ada.id}\n${instance}\n${T}\n${node.instance}`);
    const signature = Buffer.from(ben.sign(text)).toString('hex');
    node.duplicateIds.handleHeaders(ben.id, '', `${instance} ${T} ${node.instance} ${signature}`);
    expect(node.twins).toEqual([]);
  });

  it('is still detected when a member invents others', () => {
    const older = holder(ada, 'a', T);
    const younger = holder(ada, 'b', T + 5);
    for (let i = 0; i < 50; i += 1)
      younger.duplicateIds.handleHeaders(ben.id, '', `${i.toString(16).padStart(32, '0')} ${T}`);
    ask(younger, older);
    ask(younger, older);
    expect(older.twins).toHaveLength(1);
    expect(younger.duplicateIds.createHeaders(null)[SENDER_INSTANCE_HEADER]?.length).toBeLessThan(1_000);
  });

  it.each(['', 'x', 'ab 1', `${'ab'.repeat(16)} -1`, `${'ab'.repeat(16)} 1 2 3`, 'ab,'.repeat(5_000)])(
    'is not reported for a malformed header: %.20s',
    (header) => {
      const node = holder(ada, 'a', T);
      expect(node.duplicateIds.handleHeaders(ben.id, header, header)).toBe(false);
      expect(node.twins).toEqual([]);
      expect(Object.keys(node.duplicateIds.createHeaders(ben.id))).toEqual([SENDER_INSTANCE_HEADER]);
    },
  );

  it('is no longer passed on after half a minute of silence', () => {
    const older = holder(ada, 'a', T);
    const younger = holder(ada, 'b', T + 5);
    const member = holder(ben, 'c', T);
    ask(older, member);
    member.now += 31_000;
    ask(younger, member);
    expect(member.duplicateIds.createHeaders(ada.id)[DUPLICATE_INSTANCES_HEADER]).toBeUndefined();
  });
});

interface Process {
  readonly id: SigningIdentity['id'];
  readonly instance: string;
  readonly duplicateIds: DuplicateIdDetector;
  readonly twins: DuplicateProcess[];
  /** members that it wants to ask again at once */
  readonly asked: string[];
  now: number;
}

function holder(identity: SigningIdentity, name: string, startedAtMs: number): Process {
  const process: Process = {
    id: identity.id,
    instance: name.repeat(32),
    duplicateIds: new DuplicateIdDetector({
      self: identity.id,
      instanceId: name.repeat(32),
      startedAtMs,
      sign: (bytes) => identity.sign(bytes),
      clock: { getMonotonicMs: () => process.now },
    }),
    twins: [],
    asked: [],
    now: 0,
  };
  process.duplicateIds.setListeners(
    (peer) => process.asked.push(peer),
    (twin) => process.twins.push(twin),
  );
  return process;
}

/** One process asks, the other answers. @returns what each of them heard */
function ask(asker: Process, answerer: Process) {
  const toMember = asker.duplicateIds.createHeaders(answerer.id);
  give(answerer, asker, toMember);
  const toUs = answerer.duplicateIds.createHeaders(asker.id);
  give(asker, answerer, toUs);
  return { toMember, toUs };
}

function give(to: Process, from: Pick<Process, 'id'>, headers: AnnouncementHeaders): void {
  to.duplicateIds.handleHeaders(
    from.id,
    headers[SENDER_INSTANCE_HEADER] ?? '',
    headers[DUPLICATE_INSTANCES_HEADER] ?? '',
  );
}
