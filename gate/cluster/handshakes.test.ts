import { randomBytes } from 'node:crypto';
import { CLUSTER_KEY, World } from '../../test/support/http-lung-world.ts';
import { post } from '../../test/support/http-member.ts';
import { createFirstNoiseMessage } from './handshakes.ts';

const world = new World();
afterAll(() => world.end());

it('a member answers the first Noise message of the intruder under the right key only', async () => {
  const { url } = await world.server();
  const statusUnder = async (psk: Buffer): Promise<number> =>
    (await post(url, Buffer.concat([Uint8Array.of(1), createFirstNoiseMessage(psk)]))).status;
  expect(await statusUnder(Buffer.from(CLUSTER_KEY.psk))).toBe(200);
  expect(await statusUnder(randomBytes(32))).toBe(401);
});
