/** A real node's log of commits after damage: an honest node does not contradict itself, and says what happened. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LogResponse } from '../http/schemas.ts';
import { verifyCheckpoint } from '../protocol/state/log/checkpoint.ts';
import { verifyCheckpoints } from '../../scripts/checkpoints.ts';
import { useClosables } from '../../test/support/closables.ts';
import { damageLogPage } from './support/damage-log.ts';
import { damageValue } from './support/damage-value.ts';
import { startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 20_000;
const ENDED = /the log of commits ends here/g;

describe('the log of commits of a lone node', () => {
  const nodes = useClosables<NodeProcess>();

  it('gets a new name when the store is lost, and keeps that name', async () => {
    const { node, stateDir, file, write, log, restart } = await loneNode(nodes);
    await write('a');
    const old = await log();
    await restart('SIGKILL', () => {
      rmSync(file);
      writeFileSync(join(stateDir, 'accept-loss'), '');
    });
    await write('c');
    // The audit of the accepted loss adds a second commit, which may follow the write.
    await until(async () => ((await log()).size === 2 ? true : null), nodes, BUDGET_MS);
    const next = await log();
    expect(verifyCheckpoints([old, next], [], null)).toEqual({
      ok: false,
      reason: expect.stringContaining('different logs'),
    });
    await restart('SIGKILL');
    expect(await log()).toEqual(next);
    expect(node.output.match(ENDED)).toHaveLength(1);
  }, 120_000);

  it('continues its last checkpoint after a kill', async () => {
    const { node, write, log, restart } = await loneNode(nodes);
    for (const key of ['a', 'b', 'c']) await write(key);
    const old = await log();
    await restart('SIGKILL');
    for (const key of ['d', 'e', 'f']) await write(key);
    const next = await log(`?from=${old.size}`);
    expect(verifyCheckpoints([old, next], [], null)).toMatchObject({ ok: true, hasContradiction: false });
    expect(next.size).toBe(old.size + 3);
    expect(node.output).not.toMatch(ENDED);
  }, 120_000);

  it('goes on when only the bytes of a record are damaged', async () => {
    const { node, stateDir, file, write, log, restart } = await loneNode(nodes);
    await write('a');
    const old = await log();
    await restart('SIGTERM', () => {
      damageValue(file, 'the value of a', (bytes, at) => {
        bytes.fill(0, at, at + 1);
      });
      writeFileSync(join(stateDir, 'accept-loss'), '');
    });
    await write('b');
    const verdict = verifyCheckpoints([old, await log(`?from=${old.size}`)], [], null);
    expect(verdict).toMatchObject({ ok: true, hasContradiction: false });
    expect(node.output).toContain('the operator accepted the loss');
    expect(node.output).not.toMatch(ENDED);
  }, 120_000);

  it('goes on when an older page is damaged, which the node reports', async () => {
    const { node, url, file, write, log, restart } = await loneNode(nodes);
    for (let n = 0; n < 70; n += 1) await write(`key-${n}`);
    const old = await log();
    const { name } = verifyCheckpoint(old.checkpoint);
    await restart('SIGTERM', () => damageLogPage(file, { name, number: 0 }));
    expect(await log()).toEqual(old);
    expect((await talk(`${url}/api/lattice/log?from=3`)).status).toBe(404);
    await until(async () => /a page of the log of commits is damaged/.exec(node.output), nodes);
    for (let n = 0; n < 70; n += 1) expect((await talk(keyUrl(url, `key-${n}`))).status).toBe(200);
    expect(node.output).not.toMatch(ENDED);
  }, 120_000);
});

async function loneNode(nodes: NodeProcess[]) {
  const { node, env, stateDir, url } = await startedNode(nodes);
  const write = async (key: string): Promise<void> => {
    expect((await talk(keyUrl(url, key), 'PUT', { value: `the value of ${key}` })).status).toBe(201);
  };
  const log = async (query = '') => LogResponse.parse((await talk(`${url}/api/lattice/log${query}`)).body);
  const restart = async (signal: 'SIGKILL' | 'SIGTERM', meanwhile?: () => void): Promise<void> => {
    node.kill(signal);
    await node.ended(BUDGET_MS);
    meanwhile?.();
    node.start(env);
    await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
  };
  return { node, url, stateDir, file: join(stateDir, 'store', 'data.mdb'), write, log, restart };
}
