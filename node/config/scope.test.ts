import { hkdfSync } from 'node:crypto';
import { DEFAULT_TOPIC, deriveScopedKey, type ClusterScope } from './scope.ts';

const KEY = new Uint8Array(32).fill(7);

it('the default topic leaves the cluster key unchanged', () => {
  expect(deriveScopedKey(KEY, { topic: DEFAULT_TOPIC, name: null })).toBe(KEY);
});

it('every other topic and name derives another key', () => {
  const scopes: readonly ClusterScope[] = [
    { topic: DEFAULT_TOPIC, name: null },
    { topic: DEFAULT_TOPIC, name: 'a' },
    { topic: DEFAULT_TOPIC, name: 'b' },
    { topic: 'a', name: null },
    { topic: 'a', name: 'a' },
    { topic: 'aa', name: null },
  ];
  const keys = scopes.map((scope) => Buffer.from(deriveScopedKey(KEY, scope)).toString('hex'));
  expect(new Set(keys).size).toBe(scopes.length);
});

it('the derivation follows docs/reference/protocol.md', () => {
  const info = 'aethel/cluster-scope/v1\nmy/topic\nblue';
  const right = Buffer.from(hkdfSync('sha256', KEY, '', info, 32));
  expect(Buffer.from(deriveScopedKey(KEY, { topic: 'my/topic', name: 'blue' }))).toEqual(right);
});
