/** UDP ports, and a service in the network of another. */
import { fileURLToPath } from 'node:url';
import { Lab } from 'aethel-chaos';
import 'aethel-chaos/jest';
import { newDirectory } from '../support/directory.ts';

const PROJECT = Lab.compose(fileURLToPath(new URL('gossip/compose.yml', import.meta.url)));
const PEER = { ports: { gossip: '7946/udp' } } as const;

it('cuts and loses the datagrams of a project that has only UDP ports, and refuses to delay them', async () => {
  const lab = await PROJECT.use({
    services: { a: PEER, b: PEER },
    clients: { port: 'gossip', every: '1s', timeout: '10s' },
    steady: { command: ['true'] },
  })
    .resultsIn(newDirectory())
    .start();
  const a = lab.node('a');
  const b = lab.node('b');

  await (await lab.partition(a, { port: 'gossip', direction: 'in' })).heal();
  expect(await a.logs()).toContain('missed');
  expect(await b.logs()).not.toContain('missed');

  await (await lab.inject({ loss: 'b', percent: 50 })).heal();
  expect(await b.logs()).toContain('missed');
  expect(await b.logs()).not.toContain('garbage');

  await (await lab.partition(a, { port: 'gossip', how: 'reset' })).heal();
  await expect(lab.latency(a, '1s')).rejects.toThrow('the port gossip is UDP');
  await expect(lab).toPass();
});

it('kills a service in a shared network, cuts it with the owner, and reports when that network ends', async () => {
  const lab = await PROJECT.use({
    services: { web: { ports: { http: 8080 } }, a: PEER, b: PEER },
    clients: { port: 'http' },
    steady: { http: 'GET /' },
  })
    .resultsIn(newDirectory())
    .start();

  await (await lab.kill('web')).heal();
  await (await lab.freeze('web')).heal();
  await (await lab.kill(['web', 'a'])).heal();
  await (await lab.partition('a', { port: 'http' })).heal();
  await expect(lab.partition('web')).rejects.toThrow('web uses the network of a');
  await expect((await lab.kill('a')).heal()).rejects.toThrow('it lost its network when a stopped');
});
