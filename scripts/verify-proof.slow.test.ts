import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { encodeAckStatement } from '../node/protocol/state/acknowledgement.ts';
import { hashCommitStatement, encodeCommitStatement } from '../node/protocol/state/log/commit.ts';
import { toPublicKey, type RecordId } from '../node/protocol/ids.ts';
import { testIdentity } from '../test/support/records.ts';
import { verifyAcknowledgements } from './acknowledgements.ts';
import { checkForContradictions } from './contradictions.ts';

const SCRIPT = new URL('verify-proof.ts', import.meta.url);
const VECTORS = new URL('../node/test/vectors/proof-v1.json', import.meta.url);
const NOTES = new URL('../node/test/vectors/note-v1.json', import.meta.url);

interface Vectors {
  readonly peer_id: string;
  readonly valid: readonly { readonly name: string; readonly document: unknown }[];
  readonly invalid: readonly { readonly name: string; readonly document: unknown }[];
}
const vectors = JSON.parse(readFileSync(VECTORS, 'utf8')) as Vectors;
/** of seed 01…01, which signed the vectors */
const PUBLIC_KEY = '8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c';
const STRANGER = '12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq';
const [ONE, OTHER] = ['a'.repeat(64), 'b'.repeat(64)] as [RecordId, RecordId];

describe('verify-proof', () => {
  it('finds what is valid valid and says what it proves', async () => {
    const outputs = await Promise.all(
      vectors.valid.map(({ document }) => verify(['--peer-id', vectors.peer_id], document)),
    );
    expect(outputs.map(({ code }) => code)).toEqual([0, 0, 0, 0, 0]);
    const [value, conflict, tombstone, absent] = outputs.map(({ stdout }) => stdout);
    expect(value).toMatch(/^valid: the key "greeting" has the value "hello"\n/);
    expect(value).toContain('conflict: no');
    expect(conflict).toMatch(/has the value "bob"[^]*conflict: yes, "ada" by 12D3/);
    expect(tombstone).toMatch(/^valid: the key "deleted" was deleted\n/);
    expect(absent).toMatch(/^valid: the node has no record of the key "nowhere"\n/);
  });

  it('finds what is invalid invalid and says why', async () => {
    const outputs = await Promise.all(
      vectors.invalid.map(({ document }) => verify(['--public-key', PUBLIC_KEY, '-'], document)),
    );
    for (const { code, stdout } of outputs) {
      expect(code).toBe(1);
      expect(stdout).toMatch(/^invalid: .+\.\n$/);
    }
    expect(outputs).toHaveLength(7);
  });

  it('refuses a second expected signer instead of forgetting the first', async () => {
    const { code } = await verify(
      ['--peer-id', STRANGER, '--peer-id', vectors.peer_id],
      vectors.valid[0]?.document,
    );
    expect(code).toBe(2);
  });

  it('takes the proof out of an answer of the API', async () => {
    const document = vectors.valid[0]?.document;
    const { code, stdout } = await verify([], { success: true, value: 'a lie', proof: document });
    expect({ code, stdout }).toMatchObject({ code: 0, stdout: expect.not.stringContaining('a lie') });
    expect(stdout).toContain('make sure that you trust this node');
  });

  it('asks for the author that is expected', async () => {
    const document = vectors.valid[0]?.document;
    expect((await verify(['--author', vectors.peer_id], document)).code).toBe(0);
    expect((await verify(['--author', STRANGER], document)).code).toBe(1);
    expect((await verify(['--peer-id', STRANGER], document)).code).toBe(1);
  });

  it('says when two notes prove two stories', async () => {
    const { notes, records } = JSON.parse(readFileSync(NOTES, 'utf8')) as Readonly<Record<string, string[]>>;
    const directory = mkdtempSync(path.join(tmpdir(), 'notes-'));
    const files = [...(notes ?? []), ...(records ?? [])].map((text, i) => {
      const file = path.join(directory, String(i));
      writeFileSync(file, text);
      return file;
    });
    const [, one = '', other = '', record = ''] = files;
    const outputs = await Promise.all([
      verify([one], ''),
      verify([], { success: true, note: notes?.[1] }),
      verify([one, record], ''),
      verify([one, other], ''),
      verify(['--peer-id', STRANGER, one], ''),
      verify([], 'aethel/note/v1/'),
    ]);
    rmSync(directory, { recursive: true });
    expect(outputs.map(({ code }) => code)).toEqual([0, 0, 0, 3, 1, 1]);
    expect(outputs[2]?.stdout).toContain('no contradiction');
    expect(outputs[3]?.stdout).toMatch(
      /contradiction: 12D3KooW\w+ signed two commits with the sequence number 7\n$/,
    );
  });

  it('lets no genuine part of a file stand in for a forged one', async () => {
    const [note] = (JSON.parse(readFileSync(NOTES, 'utf8')) as { readonly notes: string[] }).notes;
    const proof = vectors.invalid[0]?.document;
    const outputs = await Promise.all([
      verify([], { proof, note }),
      verify([], { proof, version: ONE, acks: 1, acknowledgements: [acknowledged([ONE], 1)] }),
      verify([], { proof: vectors.valid[0]?.document, acknowledgements: [] }),
      verify([], {
        version: OTHER,
        entries: [{ version: ONE }],
        acks: 1,
        acknowledgements: [acknowledged([ONE], 1)],
      }),
      verify(['--author', STRANGER], { note }),
    ]);
    expect(outputs.map(({ code }) => code)).toEqual([1, 1, 1, 1, 2]);
  });

  it('lists the nodes that signed for a write', async () => {
    const answer = { version: ONE, acks: 2, acknowledgements: [acknowledged([OTHER, ONE], 1, 2)] };
    const outputs = await Promise.all([
      verify([], answer),
      verify(['--peer-id', testIdentity(3).id], answer),
      verify([], { version: ONE, acks: 2 }),
    ]);
    expect(outputs.map(({ code }) => code)).toEqual([0, 1, 1]);
    for (const seed of [1, 2]) expect(outputs[0]?.stdout).toContain(`signed: ${testIdentity(seed).id}`);
  });

  it('tells wrong usage from a wrong proof', async () => {
    const outputs = await Promise.all([
      verify(['--help'], ''),
      verify(['no-such-file.json'], ''),
      verify(['--peer-id', 'ada'], ''),
      verify(['--public-key', 'abc'], ''),
      verify(['--frob'], ''),
      verify(['a', 'b'], ''),
      verify([], undefined),
    ]);
    expect(outputs.map(({ code }) => code)).toEqual([0, 2, 2, 2, 2, 2, 1]);
    expect(outputs[0]?.stdout).toContain('Usage: node scripts/verify-proof.ts');
  });
});

describe('the acknowledgements of a write', () => {
  const entries = [{ version: ONE }, { version: OTHER }];
  const whole = acknowledged([ONE, OTHER], 1);

  it.each([
    ['in two parts', true, [whole, acknowledged([ONE], 2), acknowledged([OTHER], 2)]],
    ['for a part only', false, [whole, acknowledged([ONE], 2)]],
    ['twice by one member', false, [whole, acknowledged([OTHER, ONE], 1)]],
    ['of other records', false, [whole, { ...acknowledged([ONE], 2), versions: [ONE, OTHER] }]],
    ['in another order', false, [whole, { ...acknowledged([OTHER, ONE], 2), versions: [ONE, OTHER] }]],
    [
      'by a name that is no key',
      false,
      [whole, { versions: [ONE], signatures: [{ peer_id: 'ada', signature: '' }] }],
    ],
    ['with a short signature', false, [{ ...whole, signatures: [{ peer_id: STRANGER, signature: 'AA==' }] }]],
  ])('%s count as two: %s', (_how, ok, acknowledgements) => {
    expect(verifyAcknowledgements({ entries, acks: 2, acknowledgements }, null)).toMatchObject({ ok });
  });
});

describe('the chain of an author', () => {
  const author = testIdentity(1);
  const commit = (first: number, previous: Uint8Array): Uint8Array =>
    encodeCommitStatement(toPublicKey(author.id), first, 2, previous, new Uint8Array(32));
  const start = commit(10, new Uint8Array(32));
  const after = (first: number): Uint8Array => commit(first, hashCommitStatement(start));

  it.each([
    ['goes on', false, [start, after(12)]],
    ['forks, as after a restore', false, [start, after(12), after(50)]],
    ['goes back', true, [start, after(3)]],
    ['goes back, shown in the other order', true, [after(3), start]],
  ])('that %s is a contradiction: %s', (_how, hasContradiction, statements) => {
    const texts = statements.map((one) => Buffer.concat([one, author.sign(one)]).toString('hex'));
    expect(checkForContradictions(texts, author.id)).toMatchObject({ ok: true, hasContradiction });
  });
});

/** What the identities of these seeds sign for these versions, as the API shows it. */
function acknowledged(versions: readonly RecordId[], ...seeds: readonly number[]) {
  const records = versions.map((id) => ({ id }));
  const signatures = seeds.map(testIdentity).map((member) => ({
    peer_id: member.id,
    signature: Buffer.from(member.sign(encodeAckStatement(member.id, records))).toString('base64'),
  }));
  return { versions, signatures };
}

async function verify(
  args: readonly string[],
  document: unknown,
): Promise<{ code: number | null; stdout: string }> {
  const child = spawn(process.execPath, ['--no-warnings', SCRIPT.pathname, ...args], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: {},
  });
  // Whoever refuses its arguments does not read.
  child.stdin.on('error', () => undefined);
  child.stdin.end(document === undefined ? '' : JSON.stringify(document));
  const closed = new Promise<number | null>((resolve) => child.once('close', resolve));
  const stdout = await text(child.stdout);
  return { code: await closed, stdout };
}
