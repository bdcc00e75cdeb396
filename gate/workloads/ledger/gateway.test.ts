import { jest } from '@jest/globals';
import { History } from '../../../chaos/core/history/history.ts';
import { Gateway } from './gateway.ts';
import type { LedgerProcess } from './ledger-process.ts';
import type { Transfer } from './operations.ts';

const TRANSFER = { id: 'north.1.a', from: 'Gil', to: 'Rita', amount: 1 } as Transfer;

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

it.each([
  [50, 350],
  [1_500, 3_500],
])(
  'turns from a frozen process to the other if payments take %i ms, and settles within %i ms',
  async (latencyMs, limitMs) => {
    let frozenName = '';
    const createProcess = (name: string): LedgerProcess => {
      const pay = (): Promise<unknown> =>
        new Promise((resolve) => {
          if (name !== frozenName) setTimeout(resolve, latencyMs, [{ outcome: 'settled' }]);
        });
      return { name, site: 'north', pay } as unknown as LedgerProcess;
    };
    const gateway = new Gateway(new History(null), [createProcess('first'), createProcess('second')]);
    for (let count = 0; count < 20; count += 1) {
      void gateway.pay([TRANSFER], 'steady');
      await jest.advanceTimersByTimeAsync(5_000);
    }
    expect(gateway.preferredProcess.name).toBe('first');

    frozenName = 'first';
    void gateway.pay([TRANSFER], 'steady');
    await jest.advanceTimersByTimeAsync(limitMs);

    expect([gateway.pendingTransfers, gateway.preferredProcess.name]).toEqual([[], 'second']);
  },
);
