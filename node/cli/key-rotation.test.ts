import { chmodSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { computeKeyFingerprint } from '../config/key-file.ts';
import { KeygenError } from '../errors.ts';
import { changeKey, type KeyStep } from './key-rotation.ts';
import { needs, SYMBOLIC_LINKS } from '../../chaos/test/support/requirements.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

const OLD = computeKeyFingerprint(Buffer.from(CLUSTER_KEY, 'hex'));

let directory: string;
let file: string;

beforeEach(() => {
  directory = newDirectory();
  file = join(directory, 'cluster.key');
  writeFileSync(file, CLUSTER_KEY, { mode: 0o640 });
});

it('changes the key in three steps, and shows no key', async () => {
  expect(await run('list')).toEqual([`${OLD}  in use`]);
  const added = await run('add');
  const fresh = added[1]?.slice(0, 9) ?? '';
  expect(added).toEqual([`${OLD}  in use`, `${fresh}  accepted`, expect.stringContaining('key use')]);
  expect((await run('use')).slice(0, 2)).toEqual([`${fresh}  in use`, `${OLD}  accepted`]);
  expect((await run('remove'))[0]).toBe(`${fresh}  in use`);
  const left = readFileSync(file, 'utf8');
  expect(left).toMatch(/^[0-9a-f]{64}\n$/);
  expect(computeKeyFingerprint(Buffer.from(left.trim(), 'hex'))).toBe(fresh);
});

it('can be given up before the new key is in use', async () => {
  await run('add');
  await run('remove');
  expect(readFileSync(file, 'utf8')).toBe(`${CLUSTER_KEY}\n`);
});

it.each<[KeyStep, readonly KeyStep[], string]>([
  ['use', [], 'run `aethel key add` first'],
  ['remove', [], 'run `aethel key add` first'],
  ['add', ['add'], 'two keys already'],
])('refuses %s after %j, and changes nothing', async (step, before, reason) => {
  for (const one of before) await run(one);
  const text = readFileSync(file, 'utf8');
  await expect(run(step)).rejects.toThrow(KeygenError);
  await expect(run(step)).rejects.toThrow(reason);
  expect(readFileSync(file, 'utf8')).toBe(text);
});

needs(SYMBOLIC_LINKS).it('keeps the permissions, follows links, and leaves no other file', async () => {
  const link = join(directory, 'link');
  symlinkSync(file, link);
  chmodSync(file, 0o440);
  await changeKey('add', link, 0);
  expect(readFileSync(file, 'utf8')).toContain('accept');
  expectFileMode(file, 0o440);
  expect(readdirSync(directory).toSorted()).toEqual(['cluster.key', 'link']);
});

it('waits until nodes have read the step before', async () => {
  await run('add');
  // The pause counts from the file's last change, which was before `add` flushed it.
  const at = statSync(file).mtimeMs;
  await changeKey('use', file, 300);
  expect(Date.now() - at).toBeGreaterThan(200);
});

it('refuses a step while another one waits, and still lists the keys', async () => {
  await run('add');
  const first = changeKey('use', file, 300);
  const second = run('remove');
  const list = run('list');
  await expect(second).rejects.toThrow('another command is changing this file');
  expect(await list).toHaveLength(2);
  expect((await first).keys[1]).toEqual({ fingerprint: OLD, use: 'accepted' });
});

it.each<KeyStep>(['list', 'add'])('%s does not print a key that was given as the path', async (step) => {
  const message = await changeKey(step, CLUSTER_KEY).catch(String);
  expect(message).toContain('ENOENT');
  expect(message).not.toContain(CLUSTER_KEY);
});

async function run(step: KeyStep): Promise<readonly string[]> {
  const { keys, advice } = await changeKey(step, file, 0);
  return [
    ...keys.map(({ fingerprint, use }) => `${fingerprint}  ${use}`),
    ...(advice === null ? [] : [advice]),
  ];
}
