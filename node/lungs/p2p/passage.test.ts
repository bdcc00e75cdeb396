import { multiaddr } from '@multiformats/multiaddr';
import { startTestStack } from '../../../test/support/p2p-stack.ts';
import { Passage } from './passage.ts';
import type { Connection, Stack } from './types.ts';

const stacks: Stack[] = [];

afterEach(async () => {
  for (const stack of stacks.splice(0)) await stack.stop();
});

function stackOf(seedByte: number): Promise<Stack> {
  return startTestStack(stacks, seedByte, { atOnce: () => 16, turnMs: () => 500 });
}

async function connected(): Promise<{
  readonly near: Stack;
  readonly far: Stack;
  readonly connection: Connection;
}> {
  const [near, far] = [await stackOf(1), await stackOf(2)];
  const connection = await near.dial(multiaddr(String(far.getMultiaddrs()[0])));
  return { near, far, connection };
}

describe('the passage of large messages', () => {
  it('is proven when the member answers, and leaves no stream open', async () => {
    const { near, far, connection } = await connected();
    const [here, there] = [new Passage(near), new Passage(far)];
    await here.start();
    await there.start();
    await expect(here.proveOn(connection)).resolves.toBeUndefined();
    expect(connection.streams.filter(({ protocol }) => protocol.includes('passage'))).toEqual([]);
  });

  it('is not proven when the member does not know the protocol', async () => {
    const { near, connection } = await connected();
    await expect(new Passage(near).proveOn(connection)).rejects.toMatchObject({
      name: 'UnsupportedProtocolError',
    });
  });

  it('is not proven when the connection closes', async () => {
    const { near, far, connection } = await connected();
    await far.handle('/aethel/passage/1.0.0', () => undefined);
    const proof = new Passage(near).proveOn(connection);
    connection.abort(new Error('gone'));
    await expect(proof).rejects.toThrow(/gone|closed|ended|abort/);
  });
});
