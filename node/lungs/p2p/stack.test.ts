import { timersEnded, until } from '../../../test/contract/lung-kit.ts';
import { connectedPair, stopAll } from '../../../test/support/p2p-stack.ts';
import type { Stack } from './types.ts';

/** Private members of gossipsub. */
interface Inside {
  readonly idontwants: Map<string, Map<string, number>>;
  sendRpc(peer: string, rpc: object): boolean;
}

const running: Stack[] = [];

afterEach(() => stopAll(running));
afterAll(timersEnded);

it('keeps only 32 bytes of a message id that a peer names', async () => {
  const { listener, dialler } = await connectedPair(running);
  const idontwant = [{ messageIDs: [new Uint8Array(100_000)] }];
  const control = { ihave: [], iwant: [], graft: [], prune: [], idontwant };
  inside(dialler).sendRpc(listener.peerId.toString(), { subscriptions: [], messages: [], control });
  const kept = () => [...(inside(listener).idontwants.get(dialler.peerId.toString())?.keys() ?? [])];
  await until('the id is kept', () => kept().length > 0);
  expect(kept().map((id) => Buffer.byteLength(id, 'base64'))).toEqual([32]);
});

function inside(stack: Stack): Inside {
  return stack.services.gossip as unknown as Inside;
}
