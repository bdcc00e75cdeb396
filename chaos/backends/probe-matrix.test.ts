import { checkProbeMatrix } from './probe-matrix.ts';

describe('a matrix of probes', () => {
  it('holds when everything is as it should be, if only at a later look', async () => {
    let looks = 0;
    const check = await checkProbeMatrix(async () => {
      looks += 1;
      return [{ isExpected: looks > 1, description: 'late' }];
    }, 'one');
    expect(check).toEqual({
      claim: 'all 1 probes found the expected result (one; attempts: 2)',
      holds: true,
    });
  });

  it('shows nothing where nobody was asked', async () => {
    expect((await checkProbeMatrix(async () => [], 'none')).holds).toBe(false);
  });
});
