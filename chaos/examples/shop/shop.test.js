// `BUG=double npx jest -t ^double` fails, and so for each test. Without BUG, all pass.
const { Lab } = require('aethel-chaos');
require('aethel-chaos/jest');

jest.setTimeout(300_000);
const shop = Lab.target(`${__dirname}/target.yml`).shared();

test('idle-error: the API survives the end of its connections', async () => {
  const lab = await shop.start();
  await lab.run([{ kill: 'db', for: '1s' }]);
  await expect(lab).toPass();
});

test('leak: a slow database does not empty the pool', async () => {
  const lab = await shop.claims({ recovery: '5s' }).start();
  await lab.run([{ link: 'db', from: 'api', delay: '1s', match: 'insert', first: 'all', for: '3s' }]);
  await expect(lab).toPass();
});

test('double: a lost answer does not double an order', async () => {
  const lab = await shop.start();
  await lab.link('api', 'db').loseResponse({ match: 'insert into orders' });
  await expect(lab).toPass();
});

test('dual-write: an order is shipped although its job was lost', async () => {
  const lab = await shop.start();
  await lab.link('api', 'redis').loseRequest({ match: /eval/i });
  await expect(lab).toPass();
});

test('cache-hang: the catalogue works without its cache', async () => {
  const lab = await shop.claims({ latency: '2500ms' }).start();
  await lab.run([{ link: 'redis', from: 'api', 'black-hole': true, for: '4s' }]);
  await expect(lab).toPass();
});

test('stale-ip: the proxy finds the API at a new address', async () => {
  const lab = await shop.claims({ recovery: '10s' }).start();
  await lab.run([{ 'restart-elsewhere': 'api', for: '1s' }]);
  await expect(lab).toPass();
});

test('no-drain: a running request survives a deployment', async () => {
  const reports = { clients: 2, every: 0, calls: { report: ({ url }) => fetch(`${url}/report`) } };
  const lab = await shop
    .workload('reports', reports)
    .claims({ 'graceful-stop': true, recovery: '15s' })
    .start();
  await lab.run([{ stop: 'api', for: '1s' }]);
  await expect(lab).toPass();
});
