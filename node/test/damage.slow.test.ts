/**
 * Bytes on the disk that are not what was written: nothing wrong is served, the record is named, and members heal it.
 */
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { StateResponse } from '../http/schemas.ts';
import { useClosables } from '../../test/support/closables.ts';
import { damageValue } from './support/damage-value.ts';
import { environment, freePort, NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { keyUrl, talk, type Answer } from '../../test/support/talk.ts';
import { volume } from '../../chaos/test/support/volume.ts';

const BUDGET_MS = 20_000;
const PAGE = 4096;
const KEYS = 60;
const VALUE = valueOf(KEYS / 2);

/** Each changes the store's file of a stopped node. */
const DAMAGES: readonly (readonly [string, (file: string) => void, RegExp])[] = [
  [
    'a flipped byte in a value',
    (file) =>
      damageValue(file, VALUE, (bytes, at) => {
        bytes[at] = (bytes[at] ?? 0) ^ 0x20;
      }),
    /serial 31, key \\?"key-30/g,
  ],
  [
    'a page of zeros',
    (file) =>
      damageValue(file, VALUE, (bytes, at) => {
        bytes.fill(0, at - (at % PAGE), at - (at % PAGE) + PAGE);
      }),
    /LMDB cannot read the file/g,
  ],
  ['a file that is cut short', (file) => truncateSync(file, PAGE * 3), /LMDB cannot read the file/g],
];

describe.each(volume(DAMAGES.slice(0, 1), DAMAGES))('a store: %s', (_what, damage, named) => {
  const nodes = useClosables<NodeProcess>();

  it('stops a lone node, which says what is lost and changes nothing', async () => {
    const { node, env, file } = await filled(nodes, {});
    damage(file);
    const from = node.output.length;
    for (const _start of ['the first', 'the second, which finds what the first found']) {
      node.start(env);
      expect(await node.ended(BUDGET_MS)).toBe(3);
    }
    const said = node.output.slice(from);
    expect(said.match(named)).toHaveLength(2);
    expect(said).toContain('aethel salvage');
    expect(said).not.toContain('HTTP serving');
  }, 60_000);

  it('heals from a member, and refuses reads and writes until then', async () => {
    const peerPort = await freePort();
    const { node, env, file, url } = await filled(nodes, {
      AETHEL_LATTICE_NODES: `http://127.0.0.1:${peerPort}`,
    });
    // the member is told everything, then goes away
    const peer = new NodeProcess();
    nodes.push(peer);
    const peerEnv = environment(peerPort, { AETHEL_LATTICE_NODES: url });
    const peerUrl = `http://127.0.0.1:${peerPort}`;
    node.start(env);
    peer.start(peerEnv);
    const areEqual = async (): Promise<true | null> => {
      const [ours, theirs] = await Promise.all([state(url), state(peerUrl)]);
      return ours === theirs ? true : null;
    };
    await until(areEqual, nodes);
    // A member that has never caught up ends no loss.
    await until(async () => (await talk(`${peerUrl}/ready`)).status === 200 || null, nodes);
    await stop(peer);
    await stop(node);
    damage(file);

    const from = node.output.length;
    node.start(env);
    await until(async () => ((await isHealing(url)) ? true : null), nodes);
    const refusals: readonly Answer[] = [
      await talk(keyUrl(url, 'key-1')),
      await talk(`${url}/api/lattice/state?entries=1`),
      await talk(keyUrl(url, 'key-1'), 'PUT', { value: 1 }),
      await talk(keyUrl(url, 'key-1'), 'DELETE'),
    ];
    for (const { status, body } of refusals) {
      expect(status).toBe(503);
      expect(body['type']).toBe('urn:aethel:problem:healing');
    }
    await until(async () => /the store lost a record/.exec(node.output.slice(from)), nodes);
    // it is not healed by being started once more
    await stop(node);
    node.start(env);
    await until(async () => ((await isHealing(url)) ? true : null), nodes);

    peer.start(peerEnv);
    await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
    await until(areEqual, nodes);
    await expectAllKeys(url);
    // and it stays healed, alone
    await stop(peer);
    await stop(node);
    const alone = environment(Number(new URL(url).port), { AETHEL_STATE_DIR: env['AETHEL_STATE_DIR'] ?? '' });
    node.start(alone);
    await until(async () => ((await talk(keyUrl(url, 'key-1'))).status === 200 ? true : null), nodes);
    await expectAllKeys(url);
  }, 120_000);
});

async function expectAllKeys(url: string): Promise<void> {
  for (let n = 0; n < KEYS; n += 1) {
    expect((await talk(keyUrl(url, `key-${n}`))).body['value']).toBe(valueOf(n));
  }
}

async function isHealing(url: string): Promise<boolean> {
  const { status, body } = await talk(`${url}/ready`);
  return status === 503 && JSON.stringify(body).includes('healing');
}

/** A stopped node that was given the keys, and where its store lies. */
async function filled(nodes: NodeProcess[], more: Readonly<Record<string, string>>) {
  const { node, env, stateDir, url } = await startedNode(nodes, more);
  for (let n = 0; n < KEYS; n += 1) {
    expect((await talk(`${keyUrl(url, `key-${n}`)}?w=1`, 'PUT', { value: valueOf(n) })).status).toBe(201);
  }
  await stop(node);
  return { node, env, file: join(stateDir, 'store', 'data.mdb'), url };
}

function valueOf(n: number): string {
  return `the value of ${n} `.padEnd(400, 'x');
}

async function stop(node: NodeProcess): Promise<void> {
  node.kill('SIGTERM');
  expect(await node.ended(BUDGET_MS)).toBe(0);
}

/** The root. */
async function state(url: string): Promise<string> {
  return StateResponse.parse((await talk(`${url}/api/lattice/state`)).body).merkle_root;
}
