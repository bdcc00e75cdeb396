import { generatePrivateKey } from './config-directory.ts';
import type { Decision, Entry, Operation, Outcome } from './core/schema.ts';
import { checkReceipts, describeCheckedReceipts } from './lost-payments.ts';
import { derivePublicKey, LedgerSigner, type ProvenDecision } from './signer.ts';

const TIME = 1_800_000_000_000;
const DEADLINE_SECONDS = 1_800_000_030;
const WITNESSES = ['a', 'b', 'c'];
const KEYS = { operator: generatePrivateKey(), old: generatePrivateKey(), new: generatePrivateKey() };
const signer = new LedgerSigner({
  version: 2,
  operator_key: derivePublicKey(KEYS.operator),
  checkpoint_every: 1_000,
  sites: [{ name: 'north', public_key: derivePublicKey(KEYS.old), witnesses: WITNESSES }],
  accounts: [],
});

const first = append(null, 'old', [decide('early')]);
const lastKept = append(first, 'old', [decide('kept')]);
const abandoned = append(lastKept, 'old', [
  decide('lost'),
  decide('repeated'),
  decide('expired-later'),
  decide('changed'),
  decide('postponed'),
  decide('rejected', 'no-funds'),
  decide('reversed', 'no-funds'),
]);
const recovery = append(lastKept, 'new', [createRecoveryOrder(lastKept)]);
const newest = append(recovery, 'new', [
  decide('repeated'),
  decide('expired-later', 'expired'),
  { ...decide('changed'), amount: 11 },
  decide('reversed'),
  { ...decide('postponed'), id: `north.${DEADLINE_SECONDS + 20}.postponed` },
]);
const SURVIVING_CHAIN = [first, lastKept, recovery, newest];

it.each([
  ['the whole chain', SURVIVING_CHAIN],
  ['the chain from the last kept entry', SURVIVING_CHAIN.slice(1)],
  ['an archive of the abandoned branch too', [first, lastKept, abandoned, lastKept, recovery, newest]],
])('lists exactly the settled payments that the surviving chain lacks, given %s', async (_name, entries) => {
  expect(await checkNames(entries, [first, lastKept, abandoned])).toEqual({
    early: 'kept',
    kept: 'kept',
    lost: 'lost',
    repeated: 'kept',
    'expired-later': 'lost',
    changed: 'lost',
    postponed: 'kept',
    rejected: 'kept',
    reversed: 'settled-after-rejection',
  });
});

it('lists a payment from beyond the end of the surviving chain, and counts a repeated receipt once', async () => {
  const later = append(append(append(abandoned, 'old', [decide('a')]), 'old', [decide('b')]), 'old', [
    decide('c'),
  ]);
  const lines = describeCheckedReceipts((await check(SURVIVING_CHAIN, [lastKept, later, later])) ?? []);
  expect(lines).toEqual([
    expect.stringMatching(
      /^lost: north\.\d+\.c, 10 centavos from ana to bia, settled at .* in entry 6 of north$/,
    ),
    '1 of the 2 settled payments in the receipts are lost, with 10 centavos',
  ]);
});

it('warns that a lost payment can still settle before its deadline', async () => {
  expect(await checkNames(SURVIVING_CHAIN, [abandoned], TIME)).toMatchObject({
    lost: 'lost-so-far',
    changed: 'lost',
  });
});

it('does not guess about a receipt from before the given entries, or from after the export', async () => {
  const farAhead = { ...abandoned, sequence: newest.sequence };
  expect(await checkNames([recovery, newest], [first, farAhead])).toMatchObject({
    early: 'unknown',
    lost: 'unknown',
  });
  expect(await checkNames(SURVIVING_CHAIN, [append(newest, 'new', [decide('next')])])).toEqual({
    next: 'unknown',
  });
});

it('gives no result for entries that contain no takeover', async () => {
  expect(await check([newest], [abandoned])).toBeNull();
});

async function checkNames(entries: readonly Entry[], receiptEntries: readonly Entry[], exportTime?: number) {
  const receipts = (await check(entries, receiptEntries, exportTime)) ?? [];
  return Object.fromEntries(receipts.map(({ decision, status }) => [decision.id.split('.')[2], status]));
}

function check(entries: readonly Entry[], receiptEntries: readonly Entry[], exportTime = TIME + 60_000) {
  const head = { site: 'north', sequence: newest.sequence, hash: newest.hash, time: exportTime };
  const readLines = () => entries.map(({ sealed }) => JSON.stringify(sealed));
  const receipts = receiptEntries.flatMap((entry) =>
    entry.operations.map((decision): ProvenDecision => ({
      ...entry,
      decision: decision as Decision,
      isSiteOnly: true,
    })),
  );
  return checkReceipts(signer, { head, readLines }, receipts);
}

function decide(name: string, outcome: Outcome = 'settled'): Decision {
  return {
    type: 'transfer',
    id: `north.${DEADLINE_SECONDS}.${name}`,
    from: 'ana',
    to: 'bia',
    amount: 10,
    outcome,
  };
}

function createRecoveryOrder({ hash: after }: Entry): Operation {
  const order = { type: 'recover', site: 'north', number: 1, witnesses: WITNESSES, after };
  return {
    type: 'order',
    ...signer.signOrder({ ...order, public_key: derivePublicKey(KEYS.new) }, KEYS.operator),
  };
}

function append(previous: Entry | null, keyName: 'old' | 'new', operations: readonly Operation[]): Entry {
  const position = {
    sequence: (previous?.sequence ?? 0) + 1,
    previous: previous?.hash ?? signer.genesisHash,
  };
  const key = derivePublicKey(KEYS[keyName]);
  return signer.sealEntry({ site: 'north', ...position, time: TIME, key, operations }, KEYS[keyName]);
}
