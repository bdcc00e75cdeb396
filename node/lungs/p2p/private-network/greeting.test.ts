/** What libp2p gets to see of the first bytes of a connection, and what a stranger learns from a node (ADR 72). */
import { once } from 'node:events';
import { connect } from 'node:net';
import { multiaddrConnectionPair } from '@libp2p/utils';
import sodium from 'sodium-native';
import { identityFrom, realClock, Recorded, silentLogger, until } from '../../../test/contract/lung-kit.ts';
import { waitForGreeting, GREETING } from './greeting.ts';
import { deriveNetworkKey } from './keys.ts';
import { P2pLung } from '../p2p-lung.ts';

it('hands all bytes on, in order, once the greeting is complete', async () => {
  const { far, greeted, seen } = watched();
  const said = Buffer.concat([GREETING, Buffer.from('and more')]);
  for (const byte of said) far.send(Uint8Array.of(byte));
  await greeted;
  await until('all bytes are there', () => Buffer.concat(seen).length >= said.length);
  expect(Buffer.concat(seen)).toEqual(said);
  far.abort(new Error('done'));
});

it.each([0, 19, 20, GREETING.length - 1])('hands nothing on if byte %d is wrong', async (at) => {
  const { far, near, greeted, seen } = watched();
  for (const [i, byte] of GREETING.entries()) far.send(Uint8Array.of(i === at ? byte ^ 1 : byte));
  await expect(greeted).rejects.toThrow('the peer does not have the cluster key');
  expect(seen).toEqual([]);
  expect(near.status).toBe('aborted');
});

it.each([
  ['another protocol', '\x13/multistream/1.0.0\n\x07/other\n'],
  ['short lines', '\x01\n'.repeat(14)],
])('a node closes without an answer after %s, even under the right key', async (_what, text) => {
  const clusterKey = new Uint8Array(32).fill(1);
  const identity = identityFrom(1);
  const lung = new P2pLung(
    { identity, logger: silentLogger, clock: realClock, random: Math.random },
    { listen: ['/ip4/127.0.0.1/tcp/0'], topic: 'test', bootstrap: [], clusterKey },
  );
  await new Recorded(lung, identity.id).start();
  const socket = connect(Number(lung.getListenMultiaddrs()[0]?.split('/')[4]), '127.0.0.1');
  try {
    const nonce = Buffer.alloc(24, 9);
    const encrypted = Buffer.alloc(text.length);
    const cipher = Buffer.alloc(sodium.crypto_stream_xor_STATEBYTES);
    sodium.crypto_stream_xor_init(cipher, nonce, deriveNetworkKey(clusterKey));
    sodium.crypto_stream_xor_update(cipher, encrypted, Buffer.from(text));
    socket.on('error', () => undefined).resume();
    await once(socket, 'data');
    socket.write(Buffer.concat([nonce, encrypted]));
    await until('it closes or answers', () => socket.destroyed || socket.bytesRead > nonce.length);
    expect(socket.bytesRead).toBe(nonce.length);
  } finally {
    socket.destroy();
    await lung.stop();
  }
});

/** A connection whose greeting is checked, and what a later listener sees. */
function watched() {
  const [far, near] = multiaddrConnectionPair();
  const greeted = waitForGreeting(near);
  const seen: Uint8Array[] = [];
  near.addEventListener('message', ({ data }) => seen.push(data.subarray()));
  return { far, near, greeted, seen };
}
