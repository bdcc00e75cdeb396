import { identityFrom } from '../../../test/contract/lung-kit.ts';
import { MAX_SHARED_ADDRESSES, MAX_SHARED_MEMBERS } from '../../../ports.ts';
import { toPublicKey } from '../../../protocol/ids.ts';
import { FrameError } from '../../../errors.ts';
import { decodeMembers, encodeMembers, decodeHttpUrl } from './peer-exchange.ts';

const { id: PEER } = identityFrom(2);
const ADDRESSES = ['/ip4/192.0.2.1/tcp/9000', 'http://192.0.2.1:8000'];

describe('a list of known members', () => {
  it('reads back as written', () => {
    const told = [
      { peer: PEER, addresses: ADDRESSES },
      { peer: identityFrom(3).id, addresses: [] },
    ];
    expect(decodeMembers(encodeMembers(told))).toEqual(told);
    expect(decodeMembers(encodeMembers([]))).toEqual([]);
  });

  it('has a limited number of members and addresses, and no address that is too long', () => {
    const addresses = ['/dns4/' + 'x'.repeat(600), ...Array.from({ length: 9 }, (_, n) => `/a/${n}`)];
    const told = Array.from({ length: 300 }, () => ({ peer: PEER, addresses }));
    const heard = decodeMembers(encodeMembers(told));
    expect(heard).toHaveLength(MAX_SHARED_MEMBERS);
    expect(heard[0]?.addresses).toEqual(addresses.slice(1, 1 + MAX_SHARED_ADDRESSES));
  });

  it.each([
    ['nothing', Uint8Array.of()],
    ['too many members', Uint8Array.of(65)],
    ['half a key', Uint8Array.of(1, 1, 2, 3)],
    ['too many addresses', Uint8Array.from([1, ...toPublicKey(PEER), 5])],
    ['more than it says', Uint8Array.from([1, ...toPublicKey(PEER), 0, 0])],
  ])('of %s is refused', (_what, bytes) => {
    expect(() => decodeMembers(bytes)).toThrow(FrameError);
  });
});

it.each([
  ['/ip4/192.0.2.1/tcp/41234', [0x1f, 0x40], 'http://192.0.2.1:8000'],
  ['/ip6/2001:db8::1/tcp/41234', [0x1f, 0x40], 'http://[2001:db8::1]:8000'],
  ['/ip4/192.0.2.1/tcp/41234', [0, 0], null],
  ['/dns4/node/tcp/9000', [0x1f, 0x40], null],
  ['/ip6zone/eth0/ip6/fe80::1/tcp/1', [0x1f, 0x40], null],
])('a member that connects from %s and answers %j is asked at %s', (seenAt, body, url) => {
  expect(decodeHttpUrl(seenAt, Uint8Array.from(body))).toBe(url);
});
