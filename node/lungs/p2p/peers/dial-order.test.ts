import { shouldDialSecond } from './dial-order.ts';

const endpoints = Array.from({ length: 20 }, (_, i) => `/ip4/172.18.0.${i + 2}/tcp/9000`);
const LOOPBACK = '/ip4/127.0.0.1/tcp/9000';

describe('in a pair of nodes', () => {
  it('one dials first and the other second', () => {
    for (const one of endpoints) {
      for (const other of endpoints) {
        if (one !== other)
          expect(shouldDialSecond([LOOPBACK, one], other)).toBe(!shouldDialSecond([other], one));
      }
    }
  });

  it('no node has to dial nearly all others first', () => {
    const firsts = endpoints.map(
      (one) => endpoints.filter((other) => other !== one && !shouldDialSecond([one], other)).length,
    );
    expect(Math.min(...firsts)).toBeGreaterThanOrEqual(3);
    expect(Math.max(...firsts)).toBeLessThanOrEqual(16);
  });

  it.each([
    ['does not listen', []],
    ['listens elsewhere only', [LOOPBACK]],
    ['may be known by two endpoints', ['/ip4/10.0.0.1/tcp/9000', '/ip4/10.1.0.1/tcp/9000']],
  ])('a node that %s dials first', (_what, own) => {
    for (const endpoint of endpoints) expect(shouldDialSecond(own, endpoint)).toBe(false);
  });
});
