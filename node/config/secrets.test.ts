import { randomBytes } from 'node:crypto';
import { CLUSTER_KEY, OTHER_CLUSTER_KEY as OTHER } from '../../test/support/cluster-keys.ts';
import { OWNER_ONLY_EXPOSURE } from './exposure.ts';
import { deriveClusterKey, readSecret, type SecretContext } from './secrets.ts';

const PATH = '/run/key';
const RANDOM = randomBytes(32);

describe('the bytes of a key file', () => {
  it('all count: different binary keys give different cluster keys', () => {
    // Read as text, all three would be the same.
    const [first, second] = [0x80, 0x81].map((last) => Buffer.concat([RANDOM, Buffer.of(0xff, last)]));
    if (first === undefined || second === undefined) throw new Error('two keys');
    expect(keyOf(first)).not.toBe(keyOf(second));
    expect(keyOf(Buffer.concat([first, Buffer.from('\n')]))).not.toBe(keyOf(first));
  });

  it('give the same key as in versions that read files as text, when they are text', () => {
    const hex = CLUSTER_KEY;
    expect(keyOf(Buffer.from(`${hex}\n`))).toBe(hex);
    expect(keyOf(Buffer.from(hex.toUpperCase()))).toBe(hex);
    // computed by the node at 9669c04: sha256("aethel/cluster-key/v1\n" + text.trim())
    const text = 'correct horse battery stäple';
    for (const written of [text, `${text}\n`, `\ufeff${text}\r\n`, ` ${text}\u00a0`])
      expect(keyOf(Buffer.from(written))).toBe(
        'ed7ab9b464e522e5141780bbe6744bde49554045a4960da3a671c7c8e0e6e436',
      );
  });

  it.each([
    ['short', Buffer.from('short\n'), '(is 5)'],
    ['blank', Buffer.from(' '.repeat(40)), '(is 0)'],
    ['UTF-16', Buffer.from('\ufeff' + 'ab'.repeat(16), 'utf16le'), 'UTF-16'],
  ])('are refused when they are %s', (_what, bytes, word) => {
    const problems: string[] = [];
    const secret = readSecret('AETHEL_CLUSTER_KEY', contextOf(bytes, problems));
    expect(secret).toBeNull();
    expect(problems).toEqual([expect.stringContaining(word)]);
  });
});

describe('a mistake in the two lines of a key change', () => {
  it.each([
    ['`use` alone', `use ${CLUSTER_KEY}\n`],
    ['`accept` alone', `accept ${CLUSTER_KEY}\n`],
    ['`accept` first', `accept ${OTHER}\nuse ${CLUSTER_KEY}\n`],
    ['63 digits', `use ${CLUSTER_KEY}\naccept ${OTHER.slice(1)}\n`],
    ['a file that was cut off', `use ${CLUSTER_KEY.slice(0, 14)}`],
    ['a third line', `use ${CLUSTER_KEY}\naccept ${OTHER}\n# since Monday\n`],
    ['colons', `use: ${CLUSTER_KEY}\naccept: ${OTHER}\n`],
    ['no words', `${CLUSTER_KEY}\n${OTHER}\n`],
    ['keys that are not hex', 'use vk3x9q71mzt5w2pd\naccept dp2w5tzm17q9x3kv\n'],
  ])('is refused: %s', (_what, text) => {
    expect(() => keyOf(Buffer.from(text))).toThrow('must be one key alone');
  });

  it.each(['AETHEL_CLUSTER_KEY', 'AETHEL_CLUSTER_KEY_ACCEPTED'] as const)(
    'is to put them into %s',
    (name) => {
      const problems: string[] = [];
      const env = { [name]: `use ${CLUSTER_KEY}\naccept ${OTHER}` };
      expect(readSecret(name, { ...contextOf(RANDOM, problems), env })).toBeNull();
      expect(problems).toEqual([expect.stringContaining('must be one key alone')]);
    },
  );

  it('is not seen in a phrase with these words', () => {
    expect(keyOf(Buffer.from('use seven otters\naccept no rain'))).toHaveLength(64);
  });
});

function keyOf(bytes: Uint8Array): string {
  const problems: string[] = [];
  const secret = readSecret('AETHEL_CLUSTER_KEY', contextOf(bytes, problems));
  if (secret === null) throw new Error(problems.join());
  return Buffer.from(deriveClusterKey(secret)).toString('hex');
}

function contextOf(bytes: Uint8Array, problems: string[]): SecretContext {
  return {
    env: { AETHEL_CLUSTER_KEY_FILE: PATH },
    files: { read: () => bytes, getExposure: () => OWNER_ONLY_EXPOSURE },
    reportProblem: (_, problem) => problems.push(problem),
    reportWarning: () => undefined,
  };
}
