/** The node runs in this process, so that the test decides how long its port stays open during a stop. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNode } from '../create-node.ts';
import { HttpServer } from '../http/server/server.ts';
import { environment, freePort } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

it('a stopping node is not ready as soon as it refuses writes', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'aethel-stopping-'));
  const drained = Promise.withResolvers<void>();
  import.meta.jest.spyOn(HttpServer.prototype, 'waitUntilDrained').mockReturnValueOnce(drained.promise);
  const node = await createNode(
    environment(await freePort(), { AETHEL_STATE_DIR: directory, AETHEL_LOG_LEVEL: 'error' }),
  );
  try {
    expect((await talk(`${node.url}/ready`)).status).toBe(200);
    void node.stop();
    expect(await talk(`${node.url}/ready`)).toMatchObject({ status: 503, body: { reasons: ['stopping'] } });
    const headers = { authorization: `Bearer ${node.apiToken}` };
    expect((await talk(keyUrl(node.url, 'key'), 'PUT', { value: 1 }, headers)).status).toBe(503);
  } finally {
    drained.resolve();
    await node.stop();
    rmSync(directory, { recursive: true });
  }
}, 20_000);
