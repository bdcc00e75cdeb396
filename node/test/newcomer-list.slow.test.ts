/** Two empty nodes under an operator catch up with each other before either has a member list (ADR 90). */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import { freePort, NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import type { StartedNode } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 30_000;

const nodes = useClosables<NodeProcess>();
const offices = useClosables<NodeProcess>();

it('takes its own admission for no member list, and counts as joined only once it has one', async () => {
  const office = new NodeProcess();
  offices.push(office);
  const operatorDir = join(office.directory, 'operator');
  const created = await office.runCommand('operator', 'init', '--operator', operatorDir);
  const [, operatorKey = ''] = /^AETHEL_OPERATOR_KEY=(\w+)$/m.exec(created) ?? [];
  const admit = async (admitted: StartedNode, recipient: StartedNode): Promise<void> => {
    const id = String((await talk(`${admitted.url}/api/lattice/p2p/status`)).body['peer_id']);
    await office.runCommand('member', 'admit', id, '--operator', operatorDir, '--at', recipient.url);
  };

  const otherPort = await freePort();
  const settings = { AETHEL_OPERATOR_KEY: operatorKey, AETHEL_LOG_LEVEL: 'debug' };
  const newcomer = await startedNode(nodes, {
    ...settings,
    AETHEL_LATTICE_NODES: `http://127.0.0.1:${otherPort}`,
  });
  const other = await startedNode(nodes, { ...settings, AETHEL_LATTICE_NODES: newcomer.url }, otherPort);
  const running = [newcomer.node, other.node];
  const waitFor = (isMet: () => boolean | Promise<boolean>) =>
    until(async () => ((await isMet()) ? true : null), running, BUDGET_MS);
  const isJoining = (): boolean => globSync('**/joining', { cwd: newcomer.stateDir }).length > 0;
  const writeToAll = () => talk(`${keyUrl(newcomer.url, 'key')}?w=all`, 'PUT', { value: 1 });
  await waitFor(() => newcomer.node.output.includes('caught up'));

  await admit(newcomer, newcomer);
  expect(await writeToAll()).toMatchObject({ status: 503 });
  await waitFor(async () => {
    const { body } = await talk(`${newcomer.url}/ready`);
    return JSON.stringify(body).includes('until it has received the cluster’s member list');
  });
  expect(isJoining()).toBe(true);

  await admit(other, newcomer);
  await waitFor(async () => (await writeToAll()).body['acks'] === 2);
  await waitFor(() => !isJoining());
}, 180_000);
