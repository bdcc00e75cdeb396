import { identityFrom } from '../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { ConnectionGate } from './connection-gate.ts';
import type { PeerId, RawConnection } from '../libp2p/types.ts';

const [SMALL, GREAT] = [identityFrom(1).id, identityFrom(2).id].sort() as [NodeId, NodeId];
const RACE_MS = 1000;
const ALIVE_MS = 1000;

/** The parts of a libp2p connection that the gate uses. */
class FakeRaw extends EventTarget {
  status = 'open';
  readonly remoteAddr = '/ip4/10.0.0.9/tcp/1';

  abort(error: Error): void {
    this.status = 'aborted';
    this.dispatchEvent(Object.assign(new Event('close'), { error }));
  }
}

function gateOf(ownId: NodeId, peer: NodeId) {
  const world = {
    isOutsider: false,
    now: 0,
    times: 1,
    heardMs: null as number | null,
    occupied: 0,
    strangers: [] as string[],
  };
  const gate = new ConnectionGate(
    {
      ownId,
      clock: { getWallMs: () => world.now, getMonotonicMs: () => world.now, setTimer: () => () => undefined },
      getLastSeenMs: () => world.heardMs,
      onAlreadyConnected: () => {
        world.occupied += 1;
      },
      onAccepted: () => undefined,
      onHandshakeEnded: () => undefined,
      onHandshakeFailure: (_address, reason) => world.strangers.push(reason),
      isNonMember: () => world.isOutsider,
    },
    { simultaneousDialWindowMs: RACE_MS, aliveMs: ALIVE_MS, scaleDuration: (ms) => ms * world.times },
  );
  const hooks = gate.createHooks();
  const peerId = { toString: () => peer } as unknown as PeerId;
  const accept = async (
    direction: 'inbound' | 'outbound',
    handshakeMs = 0,
  ): Promise<{ readonly raw: FakeRaw; readonly denied: boolean }> => {
    const fake = new FakeRaw();
    const raw = fake as unknown as RawConnection;
    if (direction === 'inbound') await hooks.denyInboundConnection?.(raw);
    world.now += handshakeMs;
    const denied =
      direction === 'inbound'
        ? await hooks.denyInboundUpgradedConnection?.(peerId, raw)
        : await hooks.denyOutboundUpgradedConnection?.(peerId, raw);
    return { raw: fake, denied: denied ?? false };
  };
  return { world, accept };
}

describe('the gate', () => {
  it.each([
    ['keeps our dial when our id is smaller', SMALL, GREAT, 'outbound', 'inbound', true],
    ['keeps our dial when it ends second', SMALL, GREAT, 'inbound', 'outbound', false],
    ['keeps their dial when their id is smaller', GREAT, SMALL, 'outbound', 'inbound', false],
    ['keeps their dial when ours ends second', GREAT, SMALL, 'inbound', 'outbound', true],
    ['keeps the first of two dials of the same side', SMALL, GREAT, 'inbound', 'inbound', true],
  ] as const)('of two dials at once, %s', async (_claim, own, peer, first, second, secondDenied) => {
    const { accept } = gateOf(own, peer);
    const one = await accept(first);
    const two = await accept(second);
    expect([one.denied, two.denied]).toEqual([false, secondDenied]);
    expect(one.raw.status).toBe(secondDenied ? 'open' : 'aborted');
  });

  it.each([
    [SMALL, GREAT, 'inbound', 'outbound'],
    [GREAT, SMALL, 'outbound', 'inbound'],
  ] as const)(
    'of two dials at once, keeps the first if it already carries',
    async (own, peer, first, second) => {
      const { world, accept } = gateOf(own, peer);
      const one = await accept(first);
      world.now = 200;
      world.heardMs = 150;
      expect((await accept(second)).denied).toBe(true);
      expect(one.raw.status).toBe('open');
    },
  );

  it('replaces an old connection when its silent peer dials again', async () => {
    const { world, accept } = gateOf(SMALL, GREAT);
    const one = await accept('outbound');
    world.now = 5000;
    world.heardMs = 3999;
    expect((await accept('inbound')).denied).toBe(false);
    expect(one.raw.status).toBe('aborted');
  });

  it('denies whom the operator does not want, and says so, until it does', async () => {
    const { world, accept } = gateOf(SMALL, GREAT);
    world.isOutsider = true;
    for (const direction of ['inbound', 'outbound'] as const)
      expect((await accept(direction)).denied).toBe(true);
    expect(world.strangers).toEqual(['not_admitted', 'not_admitted']);
    world.isOutsider = false;
    expect((await accept('inbound')).denied).toBe(false);
  });

  it('uses longer times when this node is overloaded', async () => {
    const { world, accept } = gateOf(SMALL, GREAT);
    world.times = 6;
    await accept('outbound');
    world.now = 5000;
    expect((await accept('inbound')).denied).toBe(true);
    world.now = 9000;
    world.heardMs = 4500;
    expect((await accept('inbound')).denied).toBe(true);
    world.times = 1;
    expect((await accept('inbound')).denied).toBe(false);
  });

  it('keeps an old connection over which something was heard just now', async () => {
    const { world, accept } = gateOf(SMALL, GREAT);
    const one = await accept('outbound');
    world.now = 5000;
    world.heardMs = 4500;
    expect((await accept('inbound')).denied).toBe(true);
    expect(one.raw.status).toBe('open');
  });

  it.each([
    ['keeps an old connection that was heard during a slow handshake', 5100, true],
    ['replaces an old connection that was last heard before a slow handshake', 4900, false],
  ])('%s', async (_claim, heardMs, isDenied) => {
    const { world, accept } = gateOf(SMALL, GREAT);
    await accept('outbound');
    world.now = 5000;
    world.heardMs = heardMs;
    expect((await accept('inbound', 2000)).denied).toBe(isDenied);
  });

  it('keeps an old connection when our own dial reaches the same member, and tells the dialer', async () => {
    const { world, accept } = gateOf(SMALL, GREAT);
    await accept('inbound');
    world.now = 5000;
    expect((await accept('outbound')).denied).toBe(true);
    expect(world.occupied).toBe(1);
  });

  it('admits a peer again once its connection is gone', async () => {
    const { accept } = gateOf(SMALL, GREAT);
    const one = await accept('inbound');
    one.raw.abort(new Error('gone'));
    expect((await accept('inbound')).denied).toBe(false);
  });

  it('reports peers that fail the handshake, not those that disconnect', async () => {
    const { world, accept } = gateOf(SMALL, GREAT);
    (await accept('inbound')).raw.abort(new Error('read ECONNRESET'));
    (await accept('inbound')).raw.abort(
      Object.assign(new Error('garbage'), { name: 'EncryptionFailedError' }),
    );
    expect(world.strangers).toEqual(['garbage']);
  });
});
