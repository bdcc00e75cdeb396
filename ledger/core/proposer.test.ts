/** The acceptor's rules, which the proposer applies to each register. */
import { BLANK_REGISTER, Proposer, type RegisterReading, type Register } from './proposer.ts';
import type { Entry } from './schema.ts';

const LOW_BALLOT = `${'1'.padStart(16, '0')}.${'0'.repeat(16)}`;

it.each([
  ['replaces an earlier entry', 4, [5]],
  [
    'never replaces a later entry, which other witnesses may have made final after the order `configure`',
    6,
    [],
  ],
])('%s', (_, acceptedSequence, writtenSequences) => {
  const proposer = new Proposer(() => 0.5);
  proposer.setRegisters(new Map(['a', 'b', 'c'].map((name) => [name, ''])));
  proposer.prepare(0, 2_000);
  for (const name of ['a', 'b']) proposer.handleCallResult(name, createReading(BLANK_REGISTER), 0);
  for (const { acceptor, write } of proposer.startCalls(0))
    if (write !== null)
      proposer.handleCallResult(acceptor, { ...createReading(write.register), isVote: true }, 0);
  expect(proposer.isPrepared).toBe(true);
  proposer.propose(createEntry(5));

  const accepted = { ballot: LOW_BALLOT, entry: createEntry(acceptedSequence) };
  proposer.handleCallResult('c', createReading({ promised: LOW_BALLOT, accepted, restoration: '' }), 0);
  const calls = proposer.startCalls(0).filter(({ acceptor }) => acceptor === 'c');
  expect(calls.map(({ write }) => write?.register.accepted?.entry.sequence)).toEqual(writtenSequences);
});

function createReading(register: Register): RegisterReading {
  return { register, version: '1', isVote: false, incarnation: '', isLost: false };
}

function createEntry(sequence: number): Entry {
  const header = { site: 'north', sequence, previous: '', time: 1, root: '', count: 1, key: '' };
  const sealed = { header: '', signature: '', operations: [] };
  return { ...header, hash: String(sequence), operations: [], sealed };
}
