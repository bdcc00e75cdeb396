import { ACCOUNTS, OPENING_BALANCE, PaymentClients, SIDES } from './bank.ts';

it.each([
  ['accepts the balances of a sound bank', 0, SIDES, true],
  ['notices a settled transfer that was lost', 7, SIDES, false],
  ['notices transfers that crossed the partition', 0, ['north'], false],
] as const)('%s', async (_claim, lost, sides, matches) => {
  const balances = new Map(ACCOUNTS.map((account) => [account, OPENING_BALANCE]));
  let count = 0;
  const payers = new PaymentClients({
    name: 'fake',
    pids: [],
    fetchBalances: async () => balances,
    pay: async (_side, batch) =>
      batch.map(({ from, to, amount }) => {
        count += 1;
        if (count % 10 === 0) return false;
        if (count !== lost)
          balances.set(from, (balances.get(from) ?? 0) - amount).set(to, (balances.get(to) ?? 0) + amount);
        return true;
      }),
  });
  await payers.runLoad(SIDES, () => count < 100);
  expect(await payers.hasExpectedBalances('north', sides)).toBe(matches);
});
