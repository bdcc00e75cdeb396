/** A user's tests that end badly. ./package.system.ts runs one at a time in its project, and looks at what is left. */
import { writeFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { Lab } from 'aethel-chaos';
import type { TargetFields } from 'aethel-chaos';
import 'aethel-chaos/jest';
import { GenericContainer } from 'testcontainers';

const RESULTS = process.env['RESULTS'] ?? '';
const LIMIT_MS = 180_000;
const FIELDS: TargetFields = {
  services: { store: { ports: { http: 8080 } } },
  clients: { port: 'http' },
  steady: { http: 'GET /' },
};
const store = Lab.compose('compose.yml').use(FIELDS).resultsIn(RESULTS);

/** Without `await using`, so that only the hooks of aethel-chaos/jest can close these labs. */
describe('a forgetful test', () => {
  let lab: Lab;
  const freeze = async (): Promise<void> => {
    lab = await store.start();
    await lab.freeze('store');
    writeFileSync(`${RESULTS}/frozen`, '');
  };

  test('hangs', () => freeze().then(never), LIMIT_MS);
  test('throws', () => freeze().then(() => Promise.reject(new Error('planted'))), LIMIT_MS);
  test('is followed by a test that finds its lab closed', async () => {
    await expect(lab.nodes[0].logs()).rejects.toThrow('the lab is closed');
  });
});

test('times out', () => store.start().then(never), 15_000);

test(
  'lends a container',
  async () => {
    const container = await new GenericContainer(process.env['NODE_IMAGE'] ?? 'node:26-slim')
      .withCopyFilesToContainer([{ source: 'server.mjs', target: '/server.mjs' }])
      .withCommand(['node', '/server.mjs'])
      .withExposedPorts(8080)
      .start();
    try {
      const before = { ...process.env };
      const lent = Lab.containers({ store: container }).use(FIELDS);
      {
        await using judged = await lent.start();
        await using _stillInForce = await judged.freeze('store');
        await expect(judged).toPass();
      }
      const lab = await lent.resultsIn(RESULTS).start();
      await lab.kill('store');
      await expect(container.exec(['true'])).rejects.toThrow('not running');
      await lab.close();
      expect(await container.exec(['true'])).toMatchObject({ exitCode: 0 });
      expect({ ...process.env }).toEqual(before);
      await expect(expect(lab).not.toPass()).rejects.toThrow('the lab is closed');
    } finally {
      await container.stop();
    }
  },
  LIMIT_MS,
);

function never(): Promise<never> {
  return new Promise(() => {});
}
