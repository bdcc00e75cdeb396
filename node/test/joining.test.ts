/** The node runs in this process, so that the test decides whether a flush ends. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNode } from '../create-node.ts';
import { Driver } from '../runtime/driver.ts';
import { environment, freePort, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

it.each([
  ['never ends', new Promise<boolean>(() => undefined)],
  ['fails', false],
])(
  'the file `joining` stays until the next start if the flush after the catch-up %s',
  async (_what, flushed) => {
    const directory = mkdtempSync(join(tmpdir(), 'aethel-joining-'));
    const env = environment(await freePort(), { AETHEL_STATE_DIR: directory, AETHEL_LOG_LEVEL: 'error' });
    const isJoining = (): boolean => existsSync(join(directory, 'joining'));
    import.meta.jest.spyOn(Driver.prototype, 'waitForFlush').mockReturnValueOnce(flushed);
    let node = await createNode(env);
    try {
      const headers = { authorization: `Bearer ${node.apiToken}` };
      expect((await talk(keyUrl(node.url, 'key'), 'PUT', { value: 1 }, headers)).status).toBe(201);
      await node.stop();
      expect(isJoining()).toBe(true);
      node = await createNode(env);
      await until(async () => !isJoining() || null, []);
    } finally {
      await node.stop();
      rmSync(directory, { recursive: true });
    }
  },
  20_000,
);
