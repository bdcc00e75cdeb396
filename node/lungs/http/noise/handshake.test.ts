/** What the library would get wrong without our checks. server/noise-middleware.test.ts covers whole sessions. */
import Noise from 'noise-handshake';
import x25519 from 'noise-handshake/dh.js';
import { testIdentity } from '../../../../test/support/records.ts';
import {
  initiateHandshake,
  MESSAGE_3_BYTES,
  createHandshakeCredentials,
  respondToHandshake,
} from './handshake.ts';

const PSK = new Uint8Array(32).fill(1);
const CLIENT = testIdentity(1);
const SERVER = testIdentity(2);

it('ends with the same keys on both sides, also after forged third messages', () => {
  const initiator = initiateHandshake(createHandshakeCredentials(CLIENT), PSK);
  const responder = respondToHandshake(createHandshakeCredentials(SERVER), [PSK], initiator.message1);
  const finished = responder && initiator.finish(responder.message2);
  if (responder === null || finished === null) throw new Error('no handshake');
  for (const size of [MESSAGE_3_BYTES, 0]) expect(responder.finish(Buffer.alloc(size, 7))).toBeNull();
  expect(finished.keys.peer).toBe(SERVER.id);
  expect(finished.keys.requestKey).not.toEqual(finished.keys.responseKey);
  expect(responder.finish(finished.message3)).toEqual({ ...finished.keys, peer: CLIENT.id });
});

it('refuses an ephemeral key of small order from a holder of the cluster’s key', () => {
  const respondTo = (publicKey: Uint8Array): unknown => {
    const curve = { ...x25519, generateKeyPair: () => ({ publicKey, secretKey: new Uint8Array(32) }) };
    const noise = new Noise('XXpsk0', true, null, { psk: PSK, curve });
    noise.initialise(Buffer.from('aethel/http/v2'));
    return respondToHandshake(createHandshakeCredentials(SERVER), [PSK], noise.send());
  };
  expect(respondTo(x25519.generateKeyPair().publicKey)).not.toBeNull();
  expect(respondTo(new Uint8Array(32))).toBeNull();
});
