import { selectDialableEndpoints } from './multiaddrs.ts';

const TOLD = [
  '/ip4/127.0.0.1/tcp/9000',
  '/ip4/10.1.0.7/tcp/9000',
  '/ip4/172.18.0.3/tcp/9000',
  '/ip4/0.0.0.0/tcp/9000',
  '/ip4/172.18.0.3/udp/9000/quic-v1',
];

describe('the endpoints that a peer announces', () => {
  it('begin with the host from which it connects, and leave out its loopback', () => {
    expect(selectDialableEndpoints(TOLD, '/ip4/172.18.0.3/tcp/54321', 4)).toEqual([
      '/ip4/172.18.0.3/tcp/9000',
      '/ip4/10.1.0.7/tcp/9000',
    ]);
  });

  it('include loopback only for a peer that connects over loopback', () => {
    expect(selectDialableEndpoints(TOLD, '/ip4/127.0.0.1/tcp/54321', 4)).toEqual(['/ip4/127.0.0.1/tcp/9000']);
  });

  it('are limited in number', () => {
    expect(selectDialableEndpoints(TOLD, '/ip4/172.18.0.3/tcp/54321', 1)).toEqual([
      '/ip4/172.18.0.3/tcp/9000',
    ]);
    expect(selectDialableEndpoints(TOLD, '/ip4/172.18.0.3/tcp/54321', 0)).toEqual([]);
  });
});
