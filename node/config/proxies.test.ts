import { readProxies, type HttpPeerSettings } from './proxies.ts';
import type { Env } from '../system/env.ts';

const NOBODY: HttpPeerSettings = { latticeNodes: [], isDiscovering: false };

describe('an invalid proxy variable', () => {
  const wrong: readonly [Env, string][] = [
    [{ HTTP_PROXY: 'socks5h://proxy:1080' }, 'HTTP_PROXY'],
    [{ HTTP_PROXY: 'http://user:hunter2@proxy:3128/path' }, 'HTTP_PROXY'],
    [{ HTTP_PROXY: 'http://user:hunter2%@proxy:3128' }, 'HTTP_PROXY'],
    [{ HTTP_PROXY: 'http://%ff:hunter2@proxy:3128' }, 'HTTP_PROXY'],
    [{ HTTP_PROXY: 'http://proxy:3128', NO_PROXY: 'a '.repeat(257) }, 'NO_PROXY'],
  ];

  it.each(wrong)('is a problem when peers are reached through it: %j', (env, name) => {
    for (const peers of [
      { ...NOBODY, latticeNodes: ['http://node:8000'] },
      { ...NOBODY, isDiscovering: true },
    ]) {
      expect(read(env, peers)).toMatchObject({ problems: [name], warnings: [] });
    }
  });

  it.each(wrong)('is a warning when none are: %j', (env, name) => {
    for (const latticeNodes of [
      [],
      ['https://node'],
      ['http://127.0.0.1:8001', 'http://[::1]', 'http://localhost'],
    ]) {
      expect(read(env, { ...NOBODY, latticeNodes })).toMatchObject({ problems: [], warnings: [name] });
    }
  });

  it('matters only for the scheme of the peers', () => {
    const env = { HTTPS_PROXY: 'http://proxy/x', HTTP_PROXY: 'http://proxy/x' };
    const { problems, warnings } = read(env, { ...NOBODY, latticeNodes: ['https://node'] });
    expect([problems, warnings]).toEqual([['HTTPS_PROXY'], ['HTTP_PROXY']]);
  });
});

it.each(['<local>', 'fe80::1%eth0', 'a;b'])('ignores the entry %s of NO_PROXY with a warning', (entry) => {
  const env = { HTTP_PROXY: 'http://proxy:3128', NO_PROXY: `${entry},bank.example` };

  const result = read(env, { ...NOBODY, latticeNodes: ['http://node:8000'] });

  expect(result).toMatchObject({ exempt: ['bank.example'], problems: [], warnings: ['NO_PROXY'] });
});

it('compares international names in their DNS form', () => {
  const { exempt } = read({ NO_PROXY: 'münchen.example,.bücher.example,*.例え.jp' }, NOBODY);
  expect(exempt).toEqual(['xn--mnchen-3ya.example', '.xn--bcher-kva.example', '*.xn--r8jz45g.jp']);
  const proxy = read({ HTTP_PROXY: 'http://bücher.example:3128' }, NOBODY);
  expect(proxy.http).toBe('http://xn--bcher-kva.example:3128/');
});

function read(env: Env, peers: HttpPeerSettings) {
  const problems: string[] = [];
  const warnings: string[] = [];
  const tell =
    (heap: string[]) =>
    (name: string, problem: string): void => {
      expect(problem).not.toContain('hunter2');
      heap.push(name);
    };
  const proxies = readProxies(env, peers, tell(problems), tell(warnings));
  return { ...proxies, problems, warnings };
}
