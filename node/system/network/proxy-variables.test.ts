/** The expected values are those of curl 7.88. */
import type { Env } from '../env.ts';
import { normalizeProxyVariables, parseProxyUrl } from './proxy-variables.ts';

it.each<[Env, Env]>([
  [{ no_proxy: '', NO_PROXY: 'bank.example' }, { NO_PROXY: 'bank.example' }],
  [{ https_proxy: '', HTTPS_PROXY: 'proxy:1' }, { HTTPS_PROXY: 'proxy:1' }],
  [{ http_proxy: '', all_proxy: 'proxy:1' }, { HTTP_PROXY: 'proxy:1' }],
  [{ HTTPS_PROXY: '', all_proxy: '', ALL_PROXY: 'proxy:1' }, { HTTPS_PROXY: 'proxy:1' }],
])('skips the blank variables of %j', (env, expected) => {
  expect(normalizeProxyVariables(env)).toMatchObject(expected);
});

it('keeps a blank value if no other variable applies, so that `.env` can switch off an inherited proxy', () => {
  expect(normalizeProxyVariables({ http_proxy: '' })).toMatchObject({ HTTP_PROXY: '' });
});

it.each([
  ['proxy', 'http://proxy:1080/'],
  ['http://proxy:', 'http://proxy:1080/'],
  ['http://user:80@[fd00::80]/', 'http://user:80@[fd00::80]:1080/'],
  ['proxy:80', 'http://proxy/'],
  ['HTTP://proxy:80/', 'http://proxy/'],
  ['http://proxy:443', 'http://proxy:443/'],
  ['https://proxy', 'https://proxy/'],
])('finds the port of the proxy %s', (value, url) => {
  expect(parseProxyUrl(value)).toBe(url);
});
