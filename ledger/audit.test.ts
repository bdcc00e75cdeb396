import type { KeyObject } from 'node:crypto';
import { createArchiveFile, isGenuineArchiveFile } from './archive.ts';
import { auditLedger } from './audit.ts';
import type { Entry, Operation } from './core/schema.ts';
import { generatePrivateKey } from './config-directory.ts';
import { LedgerSigner, derivePublicKey, type Receipt } from './signer.ts';
import { getInclusionPath, buildMerkleTree } from './merkle.ts';

type SiteName = 'north' | 'south';

const TIME = 1_800_000_000_000;
const PRIVATE = {
  north: generatePrivateKey(),
  south: generatePrivateKey(),
  operator: generatePrivateKey(),
  stranger: generatePrivateKey(),
};
const keys = new LedgerSigner({
  version: 2,
  operator_key: derivePublicKey(PRIVATE.operator),
  checkpoint_every: 1_000,
  sites: (['north', 'south'] as const).map((name) => ({
    name,
    public_key: derivePublicKey(PRIVATE[name]),
    witnesses: ['a', 'b', 'c'],
  })),
  accounts: ['ana', 'bia'].map((name) => ({ name, shares: [100, 100] })),
});

const paid = (name: string, amount: number, id = `north.1800000030.${name}`): Operation => ({
  type: 'transfer',
  id,
  from: 'ana',
  to: 'bia',
  amount,
  outcome: 'settled',
});
const exchange = (type: 'request' | 'grant' | 'credit', peer: string, amount: number): Operation => ({
  type,
  peer,
  number: 1,
  account: 'ana',
  amount,
});
const issue = (signer: keyof typeof PRIVATE): Operation => ({
  type: 'order',
  ...keys.signOrder({ type: 'issue', site: 'north', number: 1, account: 'ana', amount: 5 }, PRIVATE[signer]),
});
const NORTH = chain('north', [
  [exchange('request', 'south', 50)],
  [exchange('credit', 'south', 50), paid('1', 150)],
  [issue('operator')],
]);
const SOUTH = chain('south', [[exchange('grant', 'north', 50)]]);

it('finds whole chains sound, also if an archive repeats some entries, and gives the balances', () => {
  const { violations, settled, accounts } = audited([...NORTH.slice(0, 2), ...NORTH, ...SOUTH]);
  expect([violations, settled, accounts.map(({ balance }) => balance)]).toEqual([[], 1, [55, 350]]);
});

it.each<[string, readonly (readonly Operation[])[]]>([
  ['overdraws ana', [[paid('1', 60)], [paid('2', 41)]]],
  ['already has an outcome', [[paid('1', 1)], [paid('1', 1)]]],
  ['already has an outcome', [[paid('1', 1), paid('1', 1)]]],
  ['belongs to another site', [[paid('', 1, 'south.1800000030.1')]]],
  ['was accepted after its deadline', [[paid('', 1, 'north.1799999999.1')]]],
  ['matches no open request for money', [[exchange('credit', 'south', 50)]]],
  [
    'differs in account or amount from what the receiving site credited',
    [[exchange('request', 'south', 50), exchange('credit', 'south', 51)]],
  ],
  ['is not a validly signed entry', [[issue('north')]]],
  ['the next order must have the number 2', [[issue('operator')], [issue('operator')]]],
])('says that an entry %s', (violation, entries) => {
  expect(audited([...chain('north', entries), ...SOUTH]).violations).toEqual([
    expect.stringContaining(violation),
  ]);
});

it('never accepts a credit without its grant, and asks for a newer export if that may have it', () => {
  expect(audited(NORTH).violations).toEqual([
    'grant 1 of south to north was credited, but the sending site has no record of sending the money',
  ]);
  expect(audited(NORTH, { time: TIME })).toMatchObject({ violations: [], outdated: ['south'] });
  expect(audited([...NORTH, ...SOUTH], { time: TIME }).outdated).toEqual([]);
});

it.each<[string, readonly Entry[]]>([
  ['ends at entry 2, but the site has signed for entry 3', NORTH.slice(0, 2)],
  ['entry 1 is missing', NORTH.slice(1)],
  ['two different entries with the number 1', [...chain('north', [[paid('2', 1)]]), ...NORTH]],
  ['is not signed with the current key of its site', chain('north', [[paid('2', 1)]], 'stranger')],
])('says of an export that %s', (violation, entries) => {
  expect(audited([...entries, ...SOUTH], { whole: [...NORTH, ...SOUTH] }).violations).toEqual([
    expect.stringContaining(violation),
  ]);
});

describe('a chain that was recovered after its first entry', () => {
  const lost = chain('north', [[paid('1', 1)], [paid('2', 2)], [paid('3', 4)]]);
  const [first] = lost as [Entry];
  const key = derivePublicKey(PRIVATE.stranger);
  const append = ({ sequence, hash }: Entry, operation: Operation, time = TIME): Entry =>
    keys.sealEntry(
      { site: 'north', sequence: sequence + 1, previous: hash, time, key, operations: [operation] },
      PRIVATE.stranger,
    );
  const createOrder = (after: string): Operation => {
    const order = { type: 'recover', site: 'north', number: 1, public_key: key, witnesses: ['d', 'e', 'f'] };
    return { type: 'order', ...keys.signOrder({ ...order, after }, PRIVATE.operator) };
  };
  const recovery = append(first, createOrder(first.hash));
  const whole = [first, recovery, append(recovery, paid('4', 8))];

  it.each([
    ['before', [...lost, ...whole]],
    ['within', [first, recovery, ...lost, ...whole]],
  ])('is sound if the abandoned branch comes %s the one that counts', (_, entries) => {
    expect(audited(entries, { whole })).toMatchObject({
      violations: [],
      settled: 2,
      abandoned: 2,
      accounts: [{ balance: 191 }, { balance: 209 }],
    });
  });

  it('is contradicted by a receipt from the abandoned branch', () => {
    const receipts = lost.flatMap((entry) => keys.verifyReceipt(receiptOf(entry, 'north')) ?? []);
    expect(audited([...lost, ...whole], { whole, receipts }).violations).toEqual([
      expect.stringContaining('two different entries with the number 2'),
    ]);
  });

  it('does not excuse two branches under the new key', () => {
    const rival = append(first, createOrder(first.hash), TIME + 1);
    expect(audited([first, rival, ...whole], { whole }).violations).toEqual([
      expect.stringContaining('two different entries with the number 2'),
    ]);
  });
});

describe('a chain with rival branches', () => {
  const [first, second, third] = chain('north', [[paid('1', 1)], [paid('2', 2)], [paid('3', 4)]]) as [
    Entry,
    Entry,
    Entry,
  ];
  const rivalKey = generatePrivateKey();
  const append = ({ sequence, hash }: Entry, operation: Operation, key: KeyObject, time = TIME): Entry => {
    const position = { site: 'north', sequence: sequence + 1, previous: hash };
    return keys.sealEntry({ ...position, time, key: derivePublicKey(key), operations: [operation] }, key);
  };
  const recover = (
    last: Entry,
    key: KeyObject,
    { epoch = 1, afterEpoch = 0, number = 1, time = TIME } = {},
  ): Entry => {
    const config = { public_key: derivePublicKey(key), witnesses: ['d', 'e', 'f'] };
    const order = {
      type: 'recover',
      site: 'north',
      number,
      epoch,
      after: last.hash,
      after_epoch: afterEpoch,
      ...config,
    };
    return append(last, { type: 'order', ...keys.signOrder(order, PRIVATE.operator) }, key, time);
  };

  it('abandons a takeover that a higher epoch has replaced, even if its clock was ahead', () => {
    const replaced = recover(second, rivalKey, { time: TIME + 1 });
    const whole = [first, recover(first, PRIVATE.stranger, { epoch: 2 })];
    const abandoned = [second, replaced, append(replaced, paid('4', 8), rivalKey)];

    const result = audited([first, ...abandoned, ...whole], { whole });

    expect(result).toMatchObject({ violations: [], settled: 1, abandoned: 3 });
  });

  it('abandons a recovery that the repeated command has replaced after later entries', () => {
    const interrupted = recover(first, PRIVATE.stranger);
    const whole = [first, second, third, recover(third, PRIVATE.stranger, { time: TIME + 1 })];

    const result = audited([first, interrupted, ...whole], { whole });

    expect(result).toMatchObject({ violations: [], settled: 3, abandoned: 1 });
  });

  it('keeps both recoveries if the second continues the first', () => {
    const firstRecovery = recover(first, rivalKey);
    const secondRecovery = recover(firstRecovery, PRIVATE.stranger, { epoch: 2, afterEpoch: 1, number: 2 });
    const whole = [first, firstRecovery, secondRecovery];

    expect(audited(whole)).toMatchObject({ violations: [], entries: 3, abandoned: 0 });
  });

  it('keeps a recovery if the takeover that replaced it has been replaced in turn', () => {
    const firstRecovery = recover(first, rivalKey);
    const replaced = recover(second, generatePrivateKey(), { epoch: 2 });
    const lastRecovery = recover(firstRecovery, PRIVATE.stranger, { epoch: 3, afterEpoch: 1, number: 2 });
    const whole = [first, firstRecovery, lastRecovery];

    const result = audited([first, second, replaced, ...whole], { whole });

    expect(result).toMatchObject({ violations: [], entries: 3, abandoned: 2 });
  });

  it('abandons the entry that the lost site chose instead of the last kept entry', () => {
    const adoptedVote = append(first, paid('5', 16), PRIVATE.north);
    const whole = [first, adoptedVote, recover(adoptedVote, PRIVATE.stranger)];

    const result = audited([first, second, third, ...whole], { whole });

    expect(result).toMatchObject({ violations: [], settled: 2, abandoned: 2 });
  });
});

it('takes an archive file only if it holds the entries that its name promises', async () => {
  const file = await createArchiveFile('north', NORTH);
  const other = await createArchiveFile('north', chain('north', [[paid('9', 1)]], 'stranger'));
  const withHole = await createArchiveFile('north', NORTH.toSpliced(1, 1));
  const files = [
    file,
    withHole,
    { ...file, content: other.content },
    { ...file, content: file.content.subarray(0, -1) },
    { ...file, name: `../${file.name}` },
  ];
  const verdicts = await Promise.all(files.map((one) => isGenuineArchiveFile(keys, 'north', one)));
  expect(verdicts).toEqual([true, false, false, false, false]);
});

it('needs a signed head of every site, and compares receipts', () => {
  expect(auditLedger(keys, { heads: [], readLines: () => [], receipts: [] }).violations).toHaveLength(2);
  const other = chain('north', [[paid('2', 1)]]).flatMap(
    (entry) => keys.verifyReceipt(receiptOf(entry, 'north')) ?? [],
  );
  expect(audited([...NORTH, ...SOUTH], { receipts: other }).violations).toEqual([
    expect.stringContaining('two different'),
  ]);
});

it('takes a receipt only from the site that decides its id, and not a proposal for one', () => {
  const [own, foreign] = [chain('north', [[paid('1', 1)]])[0], chain('south', [[paid('1', 1)]])[0]] as [
    Entry,
    Entry,
  ];
  const good = receiptOf(own, 'north');
  const configure = {
    type: 'configure',
    site: 'north',
    number: 1,
    public_key: derivePublicKey(PRIVATE.stranger),
    witnesses: ['a', 'b', 'c'],
  };
  const byNewKey = (by: 'operator' | 'stranger', site = 'north'): Receipt => ({
    ...receiptOf(own, 'stranger'),
    authority: keys.signOrder({ ...configure, site }, PRIVATE[by]),
  });
  expect([good, byNewKey('operator')].map((one) => keys.verifyReceipt(one)?.time)).toEqual([TIME, TIME]);
  const forged = [
    receiptOf(own, 'south'),
    receiptOf(foreign, 'south'),
    byNewKey('stranger'),
    byNewKey('operator', 'south'),
    { ...good, signature: own.sealed.signature },
    { ...good, operation: JSON.stringify(paid('1', 9)) },
  ];
  expect(forged.map((one) => keys.verifyReceipt(one))).toEqual(forged.map(() => null));
});

it('takes no checkpoint from a key that it knows to be replaced', () => {
  const order = { type: 'configure', site: 'north', number: 1, witnesses: ['a', 'b', 'c'] };
  const authority = keys.signOrder(
    { ...order, public_key: derivePublicKey(PRIVATE.stranger) },
    PRIVATE.operator,
  );
  const byOld = { payload: '"old"', signature: keys.sign('checkpoint', '"old"', PRIVATE.north) };
  const byNew = {
    payload: '"new"',
    signature: keys.sign('checkpoint', '"new"', PRIVATE.stranger),
    authority,
  };
  expect([
    keys.findLatestCheckpoint([byOld], { site: 'north', authority: null }),
    keys.findLatestCheckpoint([byOld], { site: 'north', authority }),
    keys.findLatestCheckpoint([{ ...byOld, authority }], { site: 'north', authority }),
    keys.findLatestCheckpoint([byNew, byOld], { site: 'north', authority: null }),
  ]).toEqual(['old', null, null, 'new']);
});

it('ranks the keys of checkpoints by their epoch, and then by the number of their order', () => {
  const createCheckpoint = (name: string, orderFields: object) => {
    const key = generatePrivateKey();
    const config = { site: 'north', public_key: derivePublicKey(key), witnesses: ['a', 'b', 'c'] };
    const authority = keys.signOrder({ ...config, ...orderFields }, PRIVATE.operator);
    const payload = JSON.stringify(name);
    return { payload, signature: keys.sign('checkpoint', payload, key), authority };
  };
  const abandoned = createCheckpoint('abandoned', { type: 'configure', number: 5 });
  const recovered = createCheckpoint('recovered', {
    type: 'recover',
    number: 1,
    epoch: 1,
    after: keys.genesisHash,
  });
  const configured = createCheckpoint('configured', { type: 'configure', number: 2, epoch: 1 });

  expect([
    keys.findLatestCheckpoint([recovered, abandoned], { site: 'north', authority: null }),
    keys.findLatestCheckpoint([recovered], { site: 'north', authority: abandoned.authority }),
    keys.findLatestCheckpoint([configured, recovered, abandoned], { site: 'north', authority: null }),
    keys.findLatestCheckpoint([abandoned], { site: 'north', authority: recovered.authority }),
  ]).toEqual(['recovered', 'recovered', 'configured', null]);
});

function chain(
  site: SiteName,
  entries: readonly (readonly Operation[])[],
  signer: keyof typeof PRIVATE = site,
): readonly Entry[] {
  let previous = keys.genesisHash;
  return entries.map((operations, i) => {
    const body = {
      site,
      sequence: i + 1,
      previous,
      time: TIME,
      key: derivePublicKey(PRIVATE[signer]),
      operations,
    };
    const entry = keys.sealEntry(body, PRIVATE[signer]);
    previous = entry.hash;
    return entry;
  });
}

function receiptOf({ sealed: { header, operations } }: Entry, signer: keyof typeof PRIVATE): Receipt {
  const signature = keys.sign('receipt', header, PRIVATE[signer]);
  return {
    payload: header,
    signature,
    operation: operations[0] ?? '',
    index: 0,
    path: getInclusionPath(buildMerkleTree(operations), 0),
  };
}

/** @param options.whole the entries that the heads name */
function audited(
  entries: readonly Entry[],
  options: { whole?: readonly Entry[]; time?: number } & Partial<Parameters<typeof auditLedger>[1]> = {},
) {
  const { whole = entries, time = TIME + 60_000, receipts = [] } = options;
  const heads = ['north', 'south'].map((site) => {
    const { sequence = 0, hash = '' } = whole.findLast((one) => one.site === site) ?? {};
    return { site, sequence, hash, time };
  });
  const readLines = (site: string) =>
    entries.filter((one) => one.site === site).map(({ sealed }) => JSON.stringify(sealed));
  return auditLedger(keys, { heads, readLines, receipts });
}
