import { NodeClient } from './node-client.ts';

it('uses HTTPS for the other members of a cluster with TLS', () => {
  const member = 'http://192.0.2.2:8000';
  expect(new NodeClient('https://192.0.2.1:8000', 'token', {}).createPeerClient(member).url).toBe(
    'https://192.0.2.2:8000',
  );
  expect(new NodeClient('http://192.0.2.1:8000', 'token').createPeerClient(member).url).toBe(member);
});
