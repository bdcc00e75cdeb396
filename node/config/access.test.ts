import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { loadConfig } from './config.ts';
import { describeApiAccess } from './access.ts';
import { OWNER_ONLY_EXPOSURE } from './exposure.ts';
import type { Env } from '../system/env.ts';

const LIST = { AETHEL_API_TOKENS_FILE: 'api.tokens' };
const ONE = { AETHEL_API_TOKEN: 'f1c9-7ab2-44de-90b3' };
const all = 'everybody';
const some = 'clients with a token';
const INSECURE = { AETHEL_API_INSECURE: 'true' };

it.each<[string, Env, readonly (string | undefined)[]]>([
  ['needs a token for data by default', {}, [some, all, some]],
  ['lets everybody in where that is wanted', INSECURE, [all, all, all]],
  ['needs the configured token for data', ONE, [some, all, some]],
  ['needs the configured token even when insecure', { ...ONE, ...INSECURE }, [some, all, some]],
  [
    'closes the metrics too if reads are closed explicitly',
    { AETHEL_API_READS: 'token' },
    [some, some, some],
  ],
  ['needs a token for writes if only reads are opened', { AETHEL_API_READS: 'open' }, [all, all, some]],
  ['needs tokens for everything where there is a list of them', LIST, [some, some, some]],
  ['leaves reads open on demand', { ...LIST, AETHEL_API_READS: 'open' }, [all, all, some]],
  ['leaves metrics open on demand', { ...LIST, AETHEL_API_METRICS: 'open' }, [some, all, some]],
])('%s', (_name, env, [reads, metrics, writes]) => {
  expect(describeApiAccess(load(env))).toEqual({ reads, metrics, writes });
});

it.each<[Env, boolean]>([
  [{}, false],
  [ONE, false],
  [{ AETHEL_API_READS: 'token' }, true],
  [LIST, true],
  [{ ...LIST, AETHEL_API_METRICS: 'open' }, true],
  [{ ...LIST, AETHEL_API_READS: 'open' }, false],
])('closes the status with %j: %s', (env, isClosed) => {
  expect(load(env).api.closedStatus).toBe(isClosed);
});

it.each(['AETHEL_API_READS', 'AETHEL_API_METRICS'])('refuses %s=token where nobody has one', (name) => {
  expect(() => load({ ...INSECURE, [name]: 'token' })).toThrow(
    `${name}: is set to "token", but no token is configured`,
  );
});

it('closes reads under docker-compose.yml', () => {
  const text = readFileSync(new URL('../../docker-compose.yml', import.meta.url), 'utf8');
  const { services } = parse(text) as { services: { node: { environment: Env } } };
  // Compose replaces an unset variable with its default.
  const reads = services.node.environment['AETHEL_API_READS']?.replace(/^\$\{\w+:-(.*)\}$/, '$1');
  const env = { ...ONE, AETHEL_API_READS: reads };
  expect(describeApiAccess(load(env)).reads).toBe(some);
  expect(describeApiAccess(load({ ...env, ...LIST })).reads).toBe(some);
});

it('says how to make the list of tokens that is missing', () => {
  expect(() => load({ AETHEL_API_TOKENS_FILE: 'other' })).toThrow('create the file with `aethel token add`');
});

function load(env: Env): ReturnType<typeof loadConfig> {
  const read = (path: string): Uint8Array => {
    if (path === 'api.tokens') return Buffer.from('{"version":1,"tokens":[]}');
    throw Object.assign(new Error('missing'), { code: 'ENOENT' });
  };
  return loadConfig(
    { AETHEL_CLUSTER_KEY: CLUSTER_KEY, ...env },
    { read, getExposure: () => OWNER_ONLY_EXPOSURE },
  );
}
