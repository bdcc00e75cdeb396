/** An action that a stopping node still carries out is in its audit log, however slow the disk is. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { checkAuditLog } from '../observe/audit-check.ts';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { talk } from '../../test/support/talk.ts';

const BUDGET_MS = 20_000;
const OPENING = 'opening the audit log';
const GAP = { gap: '0'.repeat(32), reason: 'late' };
/** Loaded into the node: its disk takes half a second to open the audit log. */
const SLOW_DISK = `
const files = require('node:fs/promises');
const { open } = files;
files.open = async (path, ...rest) => {
  if (String(path).endsWith('audit.jsonl')) {
    console.error('${OPENING}');
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
  return open(path, ...rest);
};
require('node:module').syncBuiltinESMExports();
`;

const nodes = useClosables<NodeProcess>();

it(
  'writes the line of a request that ends after SIGTERM',
  async () => {
    const { node, url, stateDir } = await slowNode();
    const headers = { 'content-type': 'application/json', expect: '100-continue' };
    const asked = request(`${url}/api/lattice/audit/gaps`, { method: 'POST', headers, agent: false });
    await once(asked, 'continue');

    node.kill('SIGTERM');
    await node.says('Stopping', BUDGET_MS);
    asked.end(JSON.stringify(GAP));
    const [response] = (await once(asked, 'response')) as [IncomingMessage];

    expect([response.resume().statusCode, await node.ended(BUDGET_MS)]).toEqual([200, 0]);
    expect(checkAuditLog(join(stateDir, 'audit.jsonl'))).toMatchObject({ lineCount: 1, problems: [] });
  },
  3 * BUDGET_MS,
);

it(
  'stops in order although actions come as fast as the disk takes their lines',
  async () => {
    const { node, url, stateDir } = await slowNode();
    const act = () => talk(`${url}/api/lattice/audit/gaps`, 'POST', GAP).catch(() => null);
    await act();
    let lineCount = 1;

    node.kill('SIGTERM');
    await until(async () => {
      const isWritingLast = node.output.split(OPENING).length > lineCount;
      if (isWritingLast && (await act())?.status === 200) lineCount += 1;
      return /Stopped|taking too long/.exec(node.output);
    }, nodes);

    expect(await node.ended(BUDGET_MS)).toBe(0);
    expect(checkAuditLog(join(stateDir, 'audit.jsonl'))).toMatchObject({ lineCount, problems: [] });
  },
  3 * BUDGET_MS,
);

async function slowNode() {
  const slowDisk = join(newDirectory(), 'slow-disk.cjs');
  writeFileSync(slowDisk, SLOW_DISK);
  const started = await startedNode(nodes, { NODE_OPTIONS: `--require ${JSON.stringify(slowDisk)}` });
  await started.node.says('LATTICE READY', BUDGET_MS);
  return started;
}
