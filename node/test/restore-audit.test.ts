/** Every kind of restore leaves a signed line in the audit log of a real node. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hashAuditLine } from '../observe/audit-log.ts';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 60_000;
const nodes = useClosables<NodeProcess>();

it('records a restore into an empty directory, over a store, and into a cluster', async () => {
  const backup = join(newDirectory(), 'backup');
  const env = { AETHEL_STATE_DIR: newDirectory() };
  const log = join(env.AETHEL_STATE_DIR, 'audit.jsonl');
  const first = await startedNode(nodes, env);
  await talk(keyUrl(first.url, 'balance'), 'PUT', { value: 1 });
  await runCommand(env, 'backup', backup, '--at', first.url);
  await runCommand(env, 'restore', backup, '--cluster', '--at', first.url);
  await first.node.close();

  await runCommand(env, 'restore', backup, '--replace');
  const { url } = await startedNode(nodes, env);
  const replaced = await runCommand(env, 'audit', '--at', url);
  expect(replaced).toMatchObject({ code: 0, output: expect.stringContaining('3 lines, all genuine') });
  expect(replaced.output.match(/"action":"restore"/g)).toHaveLength(2);
  expect(replaced.output).toMatch(/"mode":"replace","merkle_root":"[0-9a-f]{64}"/);

  // The node publishes the line, so that its removal is noticed.
  const reserved = `${url}/api/lattice/state?entries=1&reserved=1`;
  const lines = readFileSync(log, 'utf8').trimEnd().split('\n');
  const lastHash = hashAuditLine(lines.at(-1));
  await until(
    async () => JSON.stringify((await talk(reserved)).body).includes(lastHash) || null,
    nodes,
    BUDGET_MS,
  );
  writeFileSync(log, `${lines.slice(0, -1).join('\n')}\n`);
  expect(await runCommand(env, 'audit', '--at', url)).toMatchObject({ code: 7 });

  const empty = { AETHEL_STATE_DIR: newDirectory() };
  await runCommand(empty, 'restore', backup);
  const fresh = await startedNode(nodes, empty);
  expect(await runCommand(empty, 'audit', '--at', fresh.url)).toMatchObject({
    code: 0,
    output: expect.stringMatching(/"action":"restore".*"mode":"new".*1 lines, all genuine/s),
  });
}, 240_000);

it('does not let a restore hide that the log was deleted', async () => {
  const backup = join(newDirectory(), 'backup');
  const env = { AETHEL_STATE_DIR: newDirectory() };
  const log = join(env.AETHEL_STATE_DIR, 'audit.jsonl');
  const { node, url } = await startedNode(nodes, env);
  await talk(`${url}/api/lattice/sync/switch?mode=auto`, 'POST');
  await runCommand(env, 'backup', backup, '--at', url);
  await node.close();

  rmSync(log);
  await runCommand(env, 'restore', backup, '--replace');
  expect(await runCommand(env, 'audit', log)).toMatchObject({
    code: 7,
    output: expect.stringContaining('lines are missing before line 1'),
  });
}, 240_000);

async function runCommand(env: Readonly<Record<string, string>>, ...args: string[]) {
  const command = new NodeProcess();
  nodes.push(command);
  command.start(env, args);
  const code = await command.ended(BUDGET_MS);
  if (args[0] !== 'audit') expect({ code, output: command.output }).toMatchObject({ code: 0 });
  return { code, output: command.output };
}
