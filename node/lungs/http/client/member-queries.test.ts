import { parseP2pAddresses } from './member-queries.ts';

describe('the P2P addresses that a member tells', () => {
  const far = ['/ip4/192.0.2.7/tcp/9000', '/ip6/2001:db8::1/tcp/9000'];
  const near = ['/ip4/127.0.0.1/tcp/9000/p2p/12D3KooW', '/ip6/::1/tcp/9000', '/dns4/localhost/tcp/9000'];
  const identity = { listen_addrs: [...near, ...far] };

  it('are all used if the member is on this machine', () => {
    expect(parseP2pAddresses(identity, 'http://127.0.0.1:8001')).toEqual([...near, ...far]);
  });

  it('are used without those of its loopback if it is on another one', () => {
    expect(parseP2pAddresses(identity, 'https://centre.example')).toEqual(far);
  });
});
