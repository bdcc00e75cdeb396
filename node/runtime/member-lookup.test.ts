import type { Clock, MemberAddresses } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { MemberLookup, MEMBER_LOOKUP_DEFAULTS } from './member-lookup.ts';

const [SELF, A, B, C] = ['self', 'a', 'b', 'c'] as unknown as [NodeId, NodeId, NodeId, NodeId];
const HOUR_MS = 3_600_000;

describe('member lookup', () => {
  it('ask a new member which members it knows, and dial those that are not reached', async () => {
    const world = new World([A, B]);
    world.tells = [
      { peer: SELF, addresses: ['/own'] },
      { peer: B, addresses: ['/reached'] },
      { peer: C, addresses: ['/ip4/192.0.2.3/tcp/1', 'http://192.0.2.3:8000'] },
    ];
    world.memberLookup.handleLinkUp(A);
    await world.pass(3_000);
    expect(world.asked).toEqual([A]);
    expect(world.introduced).toEqual(['/ip4/192.0.2.3/tcp/1', 'http://192.0.2.3:8000']);
  });

  it('send a question every five seconds while a member is new or missing, and one a minute otherwise', async () => {
    const world = new World([A]);
    world.memberLookup.handleLinkUp(A);
    await world.pass(HOUR_MS);
    expect(world.asked.length).toBeGreaterThan(45);
    expect(world.asked.length).toBeLessThan(90);
    world.asked.length = 0;
    world.isMissing = true;
    await world.pass(HOUR_MS);
    expect(world.asked.length).toBeGreaterThan(540);
    expect(world.asked.length).toBeLessThan(1_000);
  });

  it('ask one after the other when twenty members are met at once', async () => {
    const members = Array.from({ length: 20 }, (_, n) => `m${n}` as NodeId);
    const world = new World(members);
    for (const member of members) world.memberLookup.handleLinkUp(member);
    await world.pass(10_000);
    expect(world.asked.length).toBeLessThanOrEqual(3);
    await world.pass(200_000);
    expect(new Set(world.asked)).toEqual(new Set(members));
  });

  it('limit how many addresses of a liar are dialled', async () => {
    const world = new World([A]);
    world.isMissing = true;
    world.tells = Array.from({ length: 64 }, (_, n) => ({
      peer: `lie${n}` as NodeId,
      addresses: [`/ip4/198.51.100.1/tcp/${n + 1}`],
    }));
    world.memberLookup.handleLinkUp(A);
    await world.pass(3_000);
    expect(world.introduced).toHaveLength(MEMBER_LOOKUP_DEFAULTS.maxAddressesPerResponse);
    await world.pass(59_000);
    expect(world.introduced.length).toBeLessThanOrEqual(2 * MEMBER_LOOKUP_DEFAULTS.maxAddressesPerMinute);
  });

  it('end when stopped, even while a question is under way', async () => {
    const world = new World([A]);
    world.memberLookup.handleLinkUp(A);
    await world.pass(2_600);
    world.memberLookup.stop();
    await world.pass(HOUR_MS);
    expect(world.asked.length).toBeLessThanOrEqual(1);
  });
});

/** Advances time in steps of 100 ms; the random numbers are always 0.5. */
class World {
  readonly asked: NodeId[] = [];
  readonly introduced: string[] = [];
  tells: readonly MemberAddresses[] = [];
  isMissing = false;
  readonly memberLookup: MemberLookup;
  #now = 0;
  #timers: { readonly at: number; readonly run: () => void }[] = [];

  constructor(reached: readonly NodeId[]) {
    const clock: Clock = {
      getWallMs: () => this.#now,
      getMonotonicMs: () => this.#now,
      setTimer: (ms, run) => {
        const timer = { at: this.#now + ms, run };
        this.#timers.push(timer);
        return () => {
          this.#timers = this.#timers.filter((one) => one !== timer);
        };
      },
    };
    this.memberLookup = new MemberLookup(
      {
        clock,
        rng: () => 0.5,
        self: SELF,
        listReachableMembers: () => reached,
        isAnyMemberUnreachable: () => this.isMissing,
        requestMembers: (peer) => {
          this.asked.push(peer);
          return Promise.resolve(this.tells);
        },
        addAddress: (address) => this.introduced.push(address),
      },
      MEMBER_LOOKUP_DEFAULTS,
    );
  }

  async pass(ms: number): Promise<void> {
    for (const end = this.#now + ms; this.#now < end;) {
      this.#now += 100;
      const due = this.#timers.filter(({ at }) => at <= this.#now);
      if (due.length === 0) continue;
      this.#timers = this.#timers.filter(({ at }) => at > this.#now);
      for (const { run } of due) run();
      // Lets a question and its answer settle.
      for (let turn = 0; turn < 4; turn += 1) await Promise.resolve();
    }
  }
}
