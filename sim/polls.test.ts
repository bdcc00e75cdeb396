/** What the second lung asks while writes flow (ADR 70). */
import type { LungName } from '../node/protocol/events.ts';
import { startHosts } from './cluster.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const NODES = 5;
const WRITE_EVERY_MS = 40;
const WRITES = 100;
const LOOK_EVERY_MS = 5;

type IsCut = (from: number, to: number, lung: LungName) => boolean;

describe('while writes flow', () => {
  it('a node without P2P is polled less often than records are pushed, and writes arrive at once', () => {
    const { polls, asks, longestMs } = flow((from, to, lung) => lung === 'p2p' && from * to === 0);
    expect(polls).toBeLessThan(asks);
    expect(longestMs).toBeLessThanOrEqual(20);
  });

  it('records that no author can push are relayed without the longer gap between polls', () => {
    // Two members in the middle stand between the two ends.
    const side = (host: number): number => Math.min(host, 3);
    const { longestMs } = flow((from, to, lung) => lung === 'p2p' || Math.abs(side(from) - side(to)) > 1);
    expect(longestMs).toBeLessThan(700);
  });

  it('a member that nobody can dial fetches the writes of the others without that gap', () => {
    const { longestMs } = flow(
      (_from, _to, lung) => lung === 'p2p',
      (host) => host === 0,
    );
    expect(longestMs).toBeLessThan(300);
  });
});

/** Cuts, waits until all have noticed, and then writes to the nodes in turn. */
function flow(isCut: IsCut, isDeaf: (host: number) => boolean = () => false) {
  const world = new World({ ...WORLD_DEFAULTS, seed: 1 });
  const hosts = startHosts(world, 1, NODES);
  world.runTo(3_000);
  world.rule = (from, to, lung) => (isCut(from, to, lung) ? 'drop' : 'pass');
  world.isDeaf = isDeaf;
  world.runTo(9_000);
  const { poll, ask } = structuredClone(world.traffic.counts);
  const unseen = new Map<string, number>();
  let longestMs = 0;
  for (let ms = 0; ms < WRITES * WRITE_EVERY_MS; ms += LOOK_EVERY_MS) {
    if (ms % WRITE_EVERY_MS === 0) {
      hosts[(ms / WRITE_EVERY_MS) % NODES]?.write([{ key: `k${ms}`, value: '1' }], () => undefined);
      unseen.set(`k${ms}`, world.now);
    }
    world.runTo(world.now + LOOK_EVERY_MS);
    for (const [key, writtenAt] of unseen) {
      longestMs = Math.max(longestMs, world.now - writtenAt);
      if (hosts.every((host) => host.core.state.hasValue(key))) unseen.delete(key);
    }
  }
  const { counts } = world.traffic;
  return { polls: counts.poll.messages - poll.messages, asks: counts.ask.messages - ask.messages, longestMs };
}
