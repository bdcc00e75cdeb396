import type { Clock } from '../ports.ts';
import { DnsDiscovery } from './dns-discovery.ts';

describe('discovery by DNS', () => {
  it('finds every address of the name but our own, again and again', async () => {
    const { discovery, found, fire } = make([
      ['10.0.0.2', '10.0.0.1', '10.0.0.3'],
      ['10.0.0.4', '10.0.0.1'],
    ]);
    discovery.start();
    await turn();
    expect(found.splice(0)).toEqual(['10.0.0.2', '10.0.0.3']);
    expect(await fire()).toBe(500);
    expect(found).toEqual(['10.0.0.4']);
  });

  it('resolves less often while nothing changes, and often again after a change', async () => {
    const { discovery, fire } = make([['a'], ['a'], ['a'], ['a'], ['a'], ['a'], ['a'], ['a'], ['b'], ['b']]);
    discovery.start();
    await turn();
    const pauses: number[] = [];
    for (let i = 0; i < 9; i += 1) pauses.push(await fire());
    expect(pauses.map(Math.round)).toEqual([500, 750, 1125, 1688, 2531, 3797, 5000, 5000, 500]);
  });

  it('continues when the name does not resolve, and ends when stopped', async () => {
    const { discovery, found, fire, pending } = make([null, ['a']]);
    discovery.start();
    await turn();
    expect([found, discovery.hasResolved]).toEqual([[], false]);
    await fire();
    expect([found, discovery.hasResolved]).toEqual([['a'], true]);
    discovery.stop();
    expect(pending()).toBe(0);
  });
});

describe('discovery by a name with IPv6 addresses', () => {
  it('uses them when there are no others, except link-local ones', async () => {
    const { discovery, found } = make([['2001:db8::2', '2001:db8::3', 'fe80::2']]);
    discovery.start();
    await turn();
    expect(found).toEqual(['2001:db8::2', '2001:db8::3']);
  });

  it('uses those of IPv4 when there are both', async () => {
    const { discovery, found } = make([['2001:db8::2', '10.0.0.2']], ['AETHEL_HTTP_HOST']);
    discovery.start();
    await turn();
    expect([found, discovery.failure]).toEqual([['10.0.0.2'], null]);
  });

  it('says that this node listens on IPv4 only, and names the settings', async () => {
    const { discovery } = make([['2001:db8::2']], ['AETHEL_HTTP_HOST']);
    discovery.start();
    await turn();
    expect(discovery.failure).toMatch(/IPv6 only.*AETHEL_HTTP_HOST/);
  });
});

/** @param answers what the name resolves to, look-up by look-up; null fails */
function make(answers: (readonly string[] | null)[], ipv4OnlySettings: readonly string[] = []) {
  const found: string[] = [];
  let timer: { ms: number; run: () => void } | null = null;
  const clock: Clock = {
    getWallMs: () => 0,
    getMonotonicMs: () => 0,
    setTimer: (ms, run) => {
      timer = { ms, run };
      return () => {
        timer = null;
      };
    },
  };
  const discovery = new DnsDiscovery(
    {
      clock,
      ipv4OnlySettings,
      resolve: async () => {
        const answer = answers.shift() ?? null;
        if (answer === null) throw new Error('ENOTFOUND');
        return answer;
      },
      getLocalAddresses: () => new Set(['10.0.0.1']),
      onAddressFound: (address) => found.push(address),
    },
    { name: 'node', minIntervalMs: 500, maxIntervalMs: 5_000 },
  );
  const fire = async (): Promise<number> => {
    const due = timer;
    if (due === null) throw new Error('nothing is planned');
    timer = null;
    due.run();
    await turn();
    return due.ms;
  };
  return { discovery, found, fire, pending: () => (timer === null ? 0 : 1) };
}

async function turn(): Promise<void> {
  await new Promise(setImmediate);
}
