/** Cuts, which the memory network adds to the contract of a lung. A manual clock provides its time. */
import { beaconOf, identityFrom, Recorded } from '../contract/lung-kit.ts';
import { HandClock } from '../../../test/support/hand-clock.ts';
import { MemoryLung } from './memory-lung.ts';
import { MemoryNetwork } from '../../../test/support/memory-network.ts';

async function pair() {
  const clock = new HandClock();
  const network = new MemoryNetwork<MemoryLung>(clock, { latencyMs: 2, redialMs: 20 });
  let root = beaconOf('b', 1);
  const make = (seed: number): Recorded & { readonly lung: MemoryLung } => {
    const { id } = identityFrom(seed);
    const lung = new MemoryLung('p2p', { id, network, beacon: () => root });
    return Object.assign(new Recorded(lung, id), { lung });
  };
  const a = make(1);
  const b = make(2);
  await a.start();
  await b.start();
  const write = (): void => {
    root = beaconOf('c', 2);
    b.lung.rootChanged();
  };
  return { a, b, clock, network, write };
}

describe('a cut in the memory network', () => {
  it('drops messages and leaves the link up', async () => {
    const { a, b, clock, network } = await pair();
    network.cut(b.id, a.id);
    a.lung.perform({ type: 'publish', bytes: Buffer.from('lost') });
    a.lung.perform({ type: 'beat', peer: b.id, beacon: beaconOf('a', 1) });
    a.lung.perform({
      type: 'send-request',
      peer: b.id,
      exchange: 1,
      bytes: Buffer.from('lost'),
      timeoutMs: 50,
    });
    clock.pass(100);
    expect(b.events.filter((event) => event.type !== 'link')).toEqual([]);
    expect(a.all('request-failed')).toEqual([expect.objectContaining({ reason: 'timeout' })]);
    expect(a.isLinked(b.id)).toBe(true);
  });

  it('drops messages that are on their way when it begins', async () => {
    const { a, b, clock, network } = await pair();
    a.lung.perform({ type: 'publish', bytes: Buffer.from('lost') });
    clock.pass(1);
    network.cut(a.id, b.id);
    clock.pass(100);
    expect(b.all('gossip')).toEqual([]);
  });

  it('keeps a reset link down until it heals, and then both sides report it up', async () => {
    const { a, b, clock, network } = await pair();
    network.cut(a.id, b.id);
    a.lung.perform({ type: 'reset', peer: b.id });
    clock.pass(100);
    expect([a.isLinked(b.id), b.isLinked(a.id)]).toEqual([false, true]);
    network.heal();
    clock.pass(20);
    expect([a.isLinked(b.id), b.isLinked(a.id)]).toEqual([true, true]);
    expect(b.all('link').map((event) => event.state)).toEqual(['up', 'down', 'up']);
  });
});

describe('a memory poll', () => {
  it('is held while the roots are equal, and answered when they differ', async () => {
    const { a, b, clock, write } = await pair();
    a.lung.perform({ type: 'poll', peer: b.id, root: beaconOf('b', 1).root, waitMs: 1000 });
    clock.pass(500);
    expect(a.all('peer-seen')).toEqual([]);
    write();
    clock.pass(2);
    expect(a.all('peer-seen')).toEqual([expect.objectContaining({ beacon: beaconOf('c', 2), rttMs: 502 })]);
  });

  it('is answered with the same root when the wait ends', async () => {
    const { a, b, clock } = await pair();
    a.lung.perform({ type: 'poll', peer: b.id, root: beaconOf('b', 1).root, waitMs: 1000 });
    clock.pass(1010);
    expect(a.all('peer-seen')).toEqual([expect.objectContaining({ beacon: beaconOf('b', 1) })]);
  });
});
