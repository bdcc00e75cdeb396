import { BankSetup } from './bank.ts';

it('shares one pass of admissions among simultaneous calls, and starts a new one for a later call', async () => {
  const bank = new BankSetup();

  const firstPass = bank.admitNewcomers([]);
  expect(bank.admitNewcomers([])).toBe(firstPass);
  await firstPass;

  expect(bank.admitNewcomers([])).not.toBe(firstPass);
});
