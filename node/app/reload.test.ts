import { CLUSTER_KEY, OTHER_CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { loadConfig } from '../config/config.ts';
import type { Config } from '../config/config.ts';
import { OWNER_ONLY_EXPOSURE } from '../config/exposure.ts';
import { hasClusterKeyChange, planReload, mergeSecrets } from './reload.ts';

it('takes over what can be exchanged in a running node', () => {
  const plan = planReload(
    read({ AETHEL_API_TOKEN: 'the-token-of-before' }),
    read({ AETHEL_API_TOKEN: 'the-token-of-now-on', AETHEL_LOG_LEVEL: 'debug', AETHEL_LOG_FILE: 'a.log' }),
  );
  expect(plan.config).toMatchObject({
    api: { token: 'the-token-of-now-on' },
    log: { level: 'debug', file: 'a.log' },
  });
  expect(plan.appliedNames).toEqual(['AETHEL_API_TOKEN', 'AETHEL_LOG_LEVEL', 'AETHEL_LOG_FILE']);
  expect(plan.namesNeedingRestart).toEqual([]);
});

it('takes over changed cluster keys, from the whole environment or from their file alone', () => {
  const running = read({ AETHEL_CLUSTER_KEY_ACCEPTED: OTHER_CLUSTER_KEY });
  const next = read({ AETHEL_CLUSTER_KEY: OTHER_CLUSTER_KEY, AETHEL_LOG_LEVEL: 'debug' });
  const whole = planReload(running, next);
  const alone = planReload(running, mergeSecrets(running, next));
  for (const plan of [whole, alone]) {
    expect([plan.config.clusterKey, plan.config.acceptedKey]).toEqual([next.clusterKey, null]);
    expect(hasClusterKeyChange(plan.appliedNames)).toBe(true);
    expect(plan.namesNeedingRestart).toEqual([]);
  }
  expect([whole, alone].map(({ config }) => config.log.level)).toEqual(['debug', 'info']);
  expect(hasClusterKeyChange(planReload(running, running).appliedNames)).toBe(false);
});

it.each([
  ['AETHEL_HTTP_PORT', '8123'],
  ['AETHEL_P2P_BOOTSTRAP', '/ip4/192.0.2.1/tcp/9000'],
  ['AETHEL_LATTICE_NODES', 'http://192.0.2.1:8000'],
  ['AETHEL_API_INSECURE', 'true'],
  ['NO_PROXY', '*'],
])('leaves %s as it is and says that it needs a restart', (name, value) => {
  const token = { AETHEL_API_TOKEN: 'the-token-of-before' };
  const running = read(token);
  const plan = planReload(running, read({ ...token, [name]: value }));
  expect(plan.config).toEqual(running);
  expect(plan.appliedNames).toEqual([]);
  expect(plan.namesNeedingRestart).toEqual([name]);
});

it('does not open writes because a token is gone', () => {
  const running = read({ AETHEL_API_TOKEN: 'the-token-of-before' });
  const plan = planReload(running, read({}));
  expect(plan.config.api.token).toBe('the-token-of-before');
  expect(plan.namesNeedingRestart).toEqual(['AETHEL_API_TOKEN']);
});

it('closes reads at once, but opens them only with a restart', () => {
  const open = read({ AETHEL_API_TOKEN: 'the-token-of-before', AETHEL_API_READS: 'open' });
  const closed = read({ AETHEL_API_TOKEN: 'the-token-of-before', AETHEL_API_READS: 'token' });
  const names = ['AETHEL_API_READS', 'AETHEL_API_METRICS'];
  expect(planReload(open, closed)).toMatchObject({ appliedNames: names, namesNeedingRestart: [] });
  expect(planReload(closed, open)).toMatchObject({ appliedNames: [], namesNeedingRestart: names });
});

it('revokes what is no longer set, as long as clients still need some token', () => {
  const single = read({ AETHEL_API_TOKEN: 'the-token-of-before' });
  const listed = { ...single, api: { ...single.api, token: null, tokens: new Map(), tokensFile: 'tokens' } };
  expect(planReload(single, listed).config.api).toEqual(listed.api);
  expect(planReload(listed, single).config.api).toEqual(single.api);
  expect(planReload(listed, read({})).config.api).toEqual(listed.api);
});

function read(env: Readonly<Record<string, string>>): Config {
  const none = (): Uint8Array => {
    throw Object.assign(new Error('none'), { code: 'ENOENT' });
  };
  return loadConfig(
    { AETHEL_CLUSTER_KEY: CLUSTER_KEY, ...env },
    { read: none, getExposure: () => OWNER_ONLY_EXPOSURE },
  );
}
