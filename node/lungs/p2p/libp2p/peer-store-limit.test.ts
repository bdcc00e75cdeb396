import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { timersEnded } from '../../../test/contract/lung-kit.ts';
import { connectedPair, stopAll } from '../../../../test/support/p2p-stack.ts';
import { P2P_DEFAULTS } from '../options.ts';
import type { Libp2pStack } from './types.ts';

const running: Libp2pStack[] = [];

afterEach(() => stopAll(running));
afterAll(timersEnded);

it('bounds the peer store, and keeps a connected peer although it is the oldest', async () => {
  const { listener, dialler } = await connectedPair(running);
  const peersMax = 2 * P2P_DEFAULTS.maxConnections;
  for (let i = 0; i < peersMax + 20; i++) {
    const peer = peerIdFromPrivateKey(await generateKeyPair('Ed25519'));
    await listener.peerStore.merge(peer, { protocols: ['/test'] });
  }
  await new Promise(setImmediate);
  expect((await listener.peerStore.all()).length).toBe(peersMax);
  expect(await listener.peerStore.has(dialler.peerId)).toBe(true);
});
