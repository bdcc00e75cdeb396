import { BACKED_UP, testBackup } from '../../test/support/backup.ts';
import type { BackupPart } from './format.ts';
import { scanBackup } from './scan.ts';

const WHOLE = testBackup();
const GENUINE = new Set(BACKED_UP.map(({ bytes }) => Buffer.from(bytes).toString('hex')));
/** The largest group of the test backup has five records. */
const GROUP_MAX = 5;

it('finds every part of an intact backup', () => {
  const parts = [...scanBackup(WHOLE)];
  expect(parts.map(({ type }) => type).slice(-3)).toEqual(['anew', 'records', 'end']);
  expect(getRecords(parts)).toEqual(GENUINE);
});

it.each<[string, (at: number) => Buffer]>([
  ['changed', (at) => Buffer.from(WHOLE).fill((WHOLE[at] ?? 0) ^ (1 << (at % 8)), at, at + 1)],
  ['missing', (at) => Buffer.concat([WHOLE.subarray(0, at), WHOLE.subarray(at + 1)])],
  ['inserted', (at) => Buffer.concat([WHOLE.subarray(0, at), Buffer.of(at % 256), WHOLE.subarray(at)])],
])(
  'loses at most one group and invents no record, wherever a byte is %s',
  (_damage, damage) => {
    for (let at = 0; at < WHOLE.length; at += 1) {
      const found = getRecords(scanBackup(damage(at)));
      const result = {
        at,
        invented: [...found].filter((record) => !GENUINE.has(record)),
        isLossSmall: GENUINE.size - found.size <= GROUP_MAX,
      };
      expect(result).toEqual({ at, invented: [], isLossSmall: true });
    }
  },
  120_000,
);

it('finds more records the later a file is cut off, and all of them without its note', () => {
  const counts = Array.from(WHOLE, (_, at) => getRecords(scanBackup(WHOLE.subarray(0, at))).size);
  expect(counts).toEqual(counts.toSorted((a, b) => a - b));
  expect(counts[WHOLE.indexOf('aethel/note/')]).toBe(GENUINE.size);
}, 120_000);

it('does not withdraw a record whose replacement is damaged', () => {
  const at = WHOLE.indexOf('"new"') + 1;
  const parts = [...scanBackup(Buffer.from(WHOLE).fill('N', at, at + 1))];
  expect(parts.map(({ type }) => type)).not.toContain('anew');
});

it('continues where the scan of the previous window ended', () => {
  for (const until of [1, 30, 500, 1_000]) {
    const first = scanBackup(WHOLE, until);
    const parts: BackupPart[] = [];
    let step = first.next();
    for (; step.done !== true; step = first.next()) parts.push(step.value);
    expect(getRecords([...parts, ...scanBackup(WHOLE.subarray(step.value))])).toEqual(GENUINE);
  }
});

function getRecords(parts: Iterable<BackupPart>): Set<string> {
  const records = [...parts].flatMap((part) => (part.type === 'records' ? part.records : []));
  return new Set(records.map(({ bytes }) => Buffer.from(bytes).toString('hex')));
}
