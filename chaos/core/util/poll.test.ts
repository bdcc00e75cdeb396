import { poll } from './poll.ts';

const HOUR_MS = 3_600_000;

describe('poll', () => {
  it('gives the first answer that is not null', async () => {
    const answers = [null, null, 7, 8];
    expect(await poll(async () => answers.shift() ?? null, { everyMs: 1, budgetMs: HOUR_MS })).toBe(7);
  });

  it('gives null when the budget is spent', async () => {
    expect(await poll(async () => null, { everyMs: HOUR_MS, budgetMs: 0 })).toBeNull();
  });

  it('throws the reason of an abort without waiting for its next look', async () => {
    const controller = new AbortController();
    const reason = new Error('Ctrl-C');
    const ask = async (): Promise<null> => {
      setImmediate(() => controller.abort(reason));
      return null;
    };
    const options = { everyMs: HOUR_MS, budgetMs: HOUR_MS, signal: controller.signal };
    await expect(poll(ask, options)).rejects.toBe(reason);
  });
});
