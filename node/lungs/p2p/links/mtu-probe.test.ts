import { multiaddr } from '@multiformats/multiaddr';
import { startTestStack } from '../../../../test/support/p2p-stack.ts';
import { serveMtuProbes, probeMtu } from './mtu-probe.ts';
import type { Connection, Libp2pStack } from '../libp2p/types.ts';

const stacks: Libp2pStack[] = [];

afterEach(async () => {
  for (const stack of stacks.splice(0)) await stack.stop();
});

function stackOf(seedByte: number): Promise<Libp2pStack> {
  return startTestStack(stacks, seedByte, { getMaxConcurrency: () => 16, getSlotTimeoutMs: () => 500 });
}

async function connected(): Promise<{
  readonly far: Libp2pStack;
  readonly connection: Connection;
}> {
  const near = await stackOf(1);
  const far = await stackOf(2);
  const connection = await near.dial(multiaddr(String(far.getMultiaddrs()[0])));
  return { far, connection };
}

describe('a probe with large messages', () => {
  it('succeeds when the member answers, and leaves no stream open', async () => {
    const { far, connection } = await connected();
    await serveMtuProbes(far);
    await expect(probeMtu(connection)).resolves.toBeUndefined();
    expect(connection.streams.filter(({ protocol }) => protocol.includes('passage'))).toEqual([]);
  });

  it('fails when the member does not know the protocol', async () => {
    const { connection } = await connected();
    await expect(probeMtu(connection)).rejects.toMatchObject({
      name: 'UnsupportedProtocolError',
    });
  });

  it('fails when the connection closes', async () => {
    const { far, connection } = await connected();
    await far.handle('/aethel/passage/1.0.0', () => undefined);
    const proof = probeMtu(connection);
    connection.abort(new Error('gone'));
    await expect(proof).rejects.toThrow(/gone|closed|ended|abort/);
  });
});
