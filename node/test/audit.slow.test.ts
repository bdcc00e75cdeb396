/** What an operator does with a real node is in its audit log, and the command finds out if somebody shortens it. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkAuditLog } from '../observe/audit-check.ts';
import { AuditLog } from '../observe/audit-log.ts';
import { useClosables } from '../../test/support/closables.ts';
import { testIdentity } from '../../test/support/records.ts';
import { runTokenCommand } from '../cli/token-command.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { talk } from '../../test/support/talk.ts';

const BUDGET_MS = 60_000;
const nodes = useClosables<NodeProcess>();

it(
  'names the token of who switched the lung',
  async () => {
    const tokens = join(newDirectory(), 'api.tokens');
    const state = newDirectory();
    const token = runTokenCommand(['add', 'anna', 'operate', 'read'], tokens);
    const env = { AETHEL_API_TOKENS_FILE: tokens, AETHEL_STATE_DIR: state, AETHEL_API_READS: 'open' };
    const first = await startedNode(nodes, env);
    let { url } = first;
    const headers = { Authorization: `Bearer ${token}` };
    for (const mode of ['http', 'auto']) {
      expect(
        await talk(`${url}/api/lattice/sync/switch?mode=${mode}`, 'POST', undefined, headers),
      ).toMatchObject({
        status: 200,
      });
    }
    expect(await (await fetch(`${url}/metrics`)).text()).toContain(
      'aethel_audit_events_total{action="switch"} 2',
    );
    const file = join(state, 'audit.jsonl');
    const command = new NodeProcess();
    nodes.push(command);
    const audit = async (...args: string[]): Promise<readonly [unknown, string]> => {
      command.output = '';
      command.start({ ...env, AETHEL_HTTP_PORT: new URL(url).port, AETHEL_API_TOKEN: token }, [
        'audit',
        ...args,
      ]);
      return [await command.ended(BUDGET_MS), command.output];
    };
    const [code, output] = await until(
      async () => {
        const found = await audit();
        return found[1].includes('2 lines, all genuine') ? found : null;
      },
      nodes,
      BUDGET_MS,
    );
    expect([code, output]).toEqual([
      0,
      expect.stringContaining('"action":"switch","by":"anna","from":"127.0.0.1"'),
    ]);

    const genuine = readFileSync(file, 'utf8');
    const forger = new AuditLog(file, {
      identity: testIdentity(1),
      logger: console,
      publishedHash: null,
      publishLastHash: () => undefined,
    });
    forger.append({ action: 'switch', by: 'anna', from: null, detail: { mode: 'p2p' } });
    await forger.close();
    expect(await audit()).toEqual([7, expect.stringContaining('the last line is not signed by this node')]);

    writeFileSync(file, `${genuine.split('\n')[0]}\n`);
    expect(await audit()).toEqual([7, expect.stringContaining('the last lines are missing')]);

    // A restart and a new action must not make the shortened log look complete.
    await first.node.close();
    ({ url } = await startedNode(nodes, env));
    await talk(`${url}/api/lattice/sync/switch?mode=auto`, 'POST', undefined, headers);
    await until(async () => (checkAuditLog(file).lineCount === 2 ? true : null), nodes, BUDGET_MS);
    const [failed, complaint] = await audit();
    expect([failed, complaint]).toEqual([7, expect.stringContaining('lines are missing before line 2')]);

    const acknowledge = async (report: string, lines: number): Promise<void> => {
      const [, gap = 'none'] = /\(gap ([0-9a-f]{32})\)/.exec(report) ?? [];
      expect(await audit('--acknowledge', gap, '--reason', 'new disk')).toEqual([0, expect.any(String)]);
      await until(async () => (checkAuditLog(file).lineCount === lines ? true : null), nodes, BUDGET_MS);
    };
    await acknowledge(complaint, 3);
    const acknowledged = /lines are missing before line 2 .*acknowledged by "anna" .*"new disk"/;
    expect(await audit()).toEqual([0, expect.stringMatching(acknowledged)]);
    expect(await audit('--json')).toEqual([0, expect.stringMatching(acknowledged)]);
    expect(await audit('--acknowledge', '0'.repeat(32), '--reason', 'in advance')).toEqual([
      2,
      expect.stringContaining('no such gap'),
    ]);

    // The file is lost while the node runs. The earlier acknowledgement does not cover that.
    rmSync(file);
    const [lost, report] = await audit();
    expect([lost, report]).toEqual([7, expect.stringContaining('the last lines are missing')]);
    await acknowledge(report, 1);
    expect(await audit()).toEqual([0, expect.stringMatching(/missing before line 1 .*acknowledged by/)]);
  },
  3 * BUDGET_MS,
);
