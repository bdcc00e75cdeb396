/** An action that a stopping node still carries out is in its audit log, however slow the disk is. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { checkAuditLog } from '../../node/observe/audit-check.ts';
import { newDirectory } from '../support/directory.ts';
import { startedNode, type NodeProcess } from '../support/node-process.ts';

const BUDGET_MS = 20_000;
/** Loaded into the node: its disk takes half a second to open the audit log. */
const SLOW_DISK = `
const files = require('node:fs/promises');
const { open } = files;
files.open = async (path, ...rest) => {
  if (String(path).endsWith('audit.jsonl')) await new Promise((resolve) => setTimeout(resolve, 500));
  return open(path, ...rest);
};
require('node:module').syncBuiltinESMExports();
`;

const nodes: NodeProcess[] = [];
afterEach(async () => {
  await Promise.all(nodes.splice(0).map(async (node) => node.close()));
});

it(
  'writes the line of a request that ends after SIGTERM',
  async () => {
    const slowDisk = join(newDirectory(), 'slow-disk.cjs');
    writeFileSync(slowDisk, SLOW_DISK);
    const { node, url, stateDir } = await startedNode(nodes, { NODE_OPTIONS: `--require ${slowDisk}` });
    await node.says('LATTICE READY', BUDGET_MS);
    const headers = { 'content-type': 'application/json', expect: '100-continue' };
    const asked = request(`${url}/api/lattice/audit/gaps`, { method: 'POST', headers, agent: false });
    await once(asked, 'continue');

    node.kill('SIGTERM');
    await node.says('Stopping', BUDGET_MS);
    asked.end(JSON.stringify({ gap: '0'.repeat(32), reason: 'late' }));
    const [response] = (await once(asked, 'response')) as [IncomingMessage];

    expect([response.resume().statusCode, await node.ended(BUDGET_MS)]).toEqual([200, 0]);
    expect(checkAuditLog(join(stateDir, 'audit.jsonl'))).toMatchObject({ lines: 1, problems: [] });
  },
  3 * BUDGET_MS,
);
