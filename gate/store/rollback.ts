/**
 * P9: an operator makes a backup and rolls the cluster back to it, with the node's own commands. Between the two, one
 * key takes each way from one state to another. The clients wait meanwhile, and the model sees if their keys change.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { getErrorMessage } from '../util/errors.ts';
import { TRIAL_KEY_PREFIX } from '../cluster/trial-keys.ts';
import type { GateContext } from '../context.ts';
import type { OwnCluster } from '../faults/own-cluster.ts';
import { ask, recorder } from '../lungs/probes/probe.ts';
import type { Member } from '../member.ts';
import { waitForEqualRoots } from '../steps.ts';
import { untilExpired } from './final-reads.ts';

type State = { readonly value: number; readonly expires_at: number | undefined } | null;

/** null: the key has no value. The times lie in the year 2109 and later. */
const STATES: readonly State[] = [
  null,
  ...[1, 2].flatMap((value) => [undefined, 2 ** 42, 2 ** 43].map((time) => ({ value, expires_at: time }))),
];

export function rollBack(context: GateContext, member: Member): Promise<void> {
  const directory = mkdtempSync(path.join(tmpdir(), 'aethel-rollback-'));
  return context.recorder
    .pausedFor(rollBackIn(directory, context, member))
    .finally(() => rmSync(directory, { recursive: true, force: true }));
}

async function rollBackIn(cwd: string, context: GateContext, member: Member): Promise<void> {
  const { cluster, history, members, signal } = context;
  const record = (at: Member) => recorder(context, at, 'rolled-back');
  const prefix = `${TRIAL_KEY_PREFIX}rollback/${Math.round(history.now())}/`;
  const ways = STATES.flatMap((before, i) =>
    STATES.map((after, j) => ({ key: `${prefix}${i}${j}`, before, after })),
  );
  const write = async (what: string, entries: readonly object[]): Promise<void> => {
    const request = { method: 'POST', body: JSON.stringify({ entries }) };
    const { status: found } = await ask(context, member, '/api/lattice/state', request);
    record(member)({ what, wanted: ['200'], found, isControl: true });
    await waitForEqualRoots(context);
  };
  const aethel = async (...words: readonly string[]): Promise<void> => {
    const env = {
      ...(cluster.apiToken !== null && { AETHEL_API_TOKEN: cluster.apiToken }),
      ...(cluster.bank && { AETHEL_CLI_CA_FILE: 'ca.pem' }),
    };
    const command = [(cluster as OwnCluster).programPath, ...words, '--at', member.node.url];
    const found = await promisify(execFile)(process.execPath, command, { cwd, env, signal }).then(
      () => 'done',
      (error: unknown) => context.secrets.redact(getErrorMessage(error)).slice(-300),
    );
    record(member)({ what: `aethel ${words.join(' ')}`, wanted: ['done'], found });
  };

  writeFileSync(path.join(cwd, 'ca.pem'), cluster.bank?.caCertificate ?? '');
  await untilExpired(context);
  await write(
    'the old states',
    ways.flatMap(({ key, before }) => (before ? { key, ...before } : [])),
  );
  await aethel('backup', 'backup.aethel');
  const changed = ways.filter(({ before, after }) => before !== after);
  await write(
    'the new states',
    changed.map(({ key, after }) => ({ key, ...(after ?? { delete: true }) })),
  );
  await aethel('restore', 'backup.aethel', '--cluster', '--delete-others');
  await waitForEqualRoots(context);
  for (const reader of members) {
    const shown = new Map<string, State>();
    for await (const { key, value, expires_at } of reader.client.createKeyValueClient().list({ prefix }))
      shown.set(key, { value: Number(value), expires_at });
    for (const { key, before, after } of ways) {
      const found = JSON.stringify(shown.get(key) ?? null);
      record(reader)({
        what: `a key that became ${JSON.stringify(after)}`,
        wanted: [JSON.stringify(before)],
        found,
      });
    }
  }
}
