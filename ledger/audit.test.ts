import { generateKeyPairSync } from 'node:crypto';
import { audit } from './audit.ts';
import { OPERATIONS_MAX } from './core/schema.ts';
import type { Operation } from './core/schema.ts';
import { Keys } from './keys.ts';

const pairs = { north: generateKeyPairSync('ed25519'), south: generateKeyPairSync('ed25519') };
const genesis = {
  sites: Object.entries(pairs).map(([name, pair]) => ({
    name,
    public_key: pair.publicKey.export({ format: 'jwk' }).x ?? '',
  })),
  accounts: ['ana', 'bia'].map((name) => ({ name, shares: [100, 100] })),
};
const keys = new Keys(genesis);

const pay = (id: string, amount: number) =>
  ({ type: 'transfer', id, from: 'ana', to: 'bia', amount, outcome: 'settled' }) as const;
const exchange = (type: 'request' | 'grant' | 'credit', amount = 50, number = 1): Operation => ({
  type,
  peer: type === 'grant' ? 'north' : 'south',
  number,
  account: 'ana',
  amount,
});
const GRANTED = chain('south', [exchange('grant')]);

it('accepts a payment from a share that another site has granted', () => {
  const north = chain('north', [exchange('request')], [exchange('credit'), pay('north.1', 150)]);
  expect(audit(genesis, [...north, ...GRANTED], [])).toMatchObject({
    entries: 3,
    settled: 1,
    violations: [],
  });
});

it.each([
  ['overdraft', 'an overdraft', [pay('north.2', 41)]],
  ['overdraft', 'an overdraft within one entry', [pay('north.2', 40), pay('north.3', 1)]],
  ['repeated-id', 'a repeated id', [pay('north.1', 1)]],
  ['repeated-id', 'an id twice in one entry', [pay('north.2', 1), pay('north.2', 1)]],
  ['invalid', 'an id of another site', [pay('south.1', 1)]],
  ['invalid', 'a credit applied twice', [exchange('credit'), exchange('credit')]],
  ['invalid', 'a credit above its grant', [exchange('credit', 51)]],
  ['early', 'a credit without a grant', [exchange('credit'), exchange('credit', 50, 2)]],
])('finds %s: %s', (kind, _what, operations) => {
  const north = chain('north', [pay('north.1', 60), exchange('request')], operations, [pay('north.9', 999)]);
  expect(audit(genesis, [...north, ...GRANTED], []).violations).toMatchObject([
    { kind, site: 'north', sequence: 2 },
  ]);
});

describe('a chain', () => {
  const honest = chain('north', [], [pay('north.1', 100)], []);
  const other = chain('north', [], [pay('north.2', 100)], []);
  const forged = {
    ...honest[1],
    site: 'north',
    sequence: 2,
    values: [{ ...honest[1]?.values[0], signature: '' }],
  };

  it.each([
    ['two entries with one number', [...honest, ...other], 'fork', 2],
    ['a successor of another entry', [...honest.slice(0, 2), ...other.slice(2)], 'fork', 3],
    ['a missing entry', honest.toSpliced(1, 1), 'invalid', 2],
    ['a wrong signature', honest.toSpliced(1, 1, forged as never), 'invalid', 2],
  ])('may not have %s', (_what, slots, kind, sequence) => {
    expect(audit(genesis, slots, []).violations).toMatchObject([{ kind, sequence }]);
  });

  it('is replayed beyond a rival without a successor', () => {
    expect(audit(genesis, [...other.slice(0, 2), ...honest], [])).toMatchObject({
      entries: 3,
      violations: [{ kind: 'fork', sequence: 2 }],
    });
  });

  it('that was rewritten is exposed by a receipt', () => {
    const { id, from, to, amount } = pay('north.1', 100);
    const entry = keys.openEntry(honest[1]?.values[0], 'north', 2)?.hash ?? '';
    const receipt = { signer: 'north', transfer: { id, from, to, amount }, sequence: 2, entry };
    expect(audit(genesis, honest, [receipt]).violations).toEqual([]);
    expect(audit(genesis, other, [receipt]).violations).toMatchObject([{ kind: 'fork', sequence: 2 }]);
    expect(audit(genesis, other, [{ ...receipt, signer: 'south' }]).violations).toMatchObject([
      { kind: 'invalid' },
    ]);
  });
});

it('the largest entry fits into a value of the lattice', () => {
  const [name, id] = ['a'.repeat(32), `${'s'.repeat(20)}.${'n'.repeat(64)}`];
  const largest = {
    ...pay(id, Number.MAX_SAFE_INTEGER),
    from: name,
    to: name,
    outcome: 'funds-unreachable',
  } as const;
  const body = {
    site: 's'.repeat(20),
    sequence: 1e12,
    previous: keys.genesisHash,
    operations: Array(OPERATIONS_MAX).fill(largest),
  };
  expect(JSON.stringify(keys.sign('entry', body, pairs.north.privateKey)).length).toBeLessThan(65_536);
});

function chain(site: keyof typeof pairs, ...entries: readonly Operation[][]) {
  let previous = keys.genesisHash;
  return entries.map((operations, i) => {
    const signed = keys.sign(
      'entry',
      { site, sequence: i + 1, previous, operations },
      pairs[site].privateKey,
    );
    previous = keys.openEntry(signed, site, i + 1)?.hash ?? '';
    return { site, sequence: i + 1, values: [signed] };
  });
}
