import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { Header } from 'tar';
import { loadOrCreateSigningKey } from './key.ts';
import type { SigningKey } from './key.ts';
import { Manifest, MANIFEST_FORMAT, serializeManifest } from './manifest.ts';
import { openPack, PackRefusedError } from './pack-reader.ts';
import { writePack } from './pack-writer.ts';
import { newDirectory } from '../test/support/directory.ts';
import { checkProgram, FILE_MODES, needs, OPENSSL, SYMBOLIC_LINKS } from '../test/support/requirements.ts';
import { expectFileMode } from '../test/support/file-mode.ts';

const RUN = { run: 'run-1', verdict: 'pass', environment: { commit: 'c'.repeat(40), dirty: false } } as const;
const FILES = {
  'results.json': '{"verdict":"pass"}',
  'history.jsonl': '{"at":1}\n{"at":2}\n',
  'node1.log': '',
};

let place = '';
let key: SigningKey;
let packFile = '';
/** the pack without gzip */
let bytes: Buffer;

beforeAll(() => {
  place = newDirectory();
  const run = path.join(place, 'run');
  mkdirSync(path.join(run, 'below'), { recursive: true });
  for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(run, name), text);
  writeFileSync(path.join(run, 'below', 'results.json'), 'deeper');
  if (SYMBOLIC_LINKS.isMet) symlinkSync('/etc/hostname', path.join(run, 'link.json'));
  key = loadOrCreateSigningKey(path.join(place, 'keys', 'key.pem'));
  packFile = path.join(place, 'run.tar.gz');
  writePack(run, RUN, key, packFile);
  bytes = gunzipSync(readFileSync(packFile));
});

describe('an evidence pack', () => {
  it('gives back what was packed, and nothing else', () => {
    const directory = fresh();
    const { manifest } = openPack(packFile, key.fingerprint, directory);
    expect(manifest.files.map((file) => file.path)).toEqual([
      'below/results.json',
      'history.jsonl',
      'node1.log',
      'results.json',
    ]);
    expect(manifest).toMatchObject({ run: 'run-1', verdict: 'pass' });
    for (const [name, text] of Object.entries(FILES))
      expect(readFileSync(path.join(directory, name), 'utf8')).toBe(text);
  });

  needs(checkProgram('tar'), OPENSSL).it('can be checked with tar and openssl alone', () => {
    const directory = fresh();
    execFileSync('tar', ['xzf', packFile, '-C', directory], { stdio: 'ignore' });
    const said = execFileSync(
      'openssl',
      [
        'pkeyutl',
        '-verify',
        '-pubin',
        '-inkey',
        'signer.pem',
        '-rawin',
        '-in',
        'manifest.json',
        '-sigfile',
        'manifest.sig',
      ],
      { cwd: directory },
    );
    expect(said.toString()).toContain('Verified Successfully');
  });

  it('is refused if a bit of its tar changes', () => {
    const accepted: string[] = [];
    for (let at = 0; at < bytes.length; at += 1) {
      // Most of it is padding, of which a sample is enough.
      if (bytes[at] === 0 && at % 31 !== 0) continue;
      const changed = Buffer.from(bytes);
      changed[at] = (changed[at] ?? 0) ^ (1 << (at % 8));
      if (refusal(changed) === null) accepted.push(`byte ${at}`);
    }
    expect(accepted).toEqual([]);
  });

  it('is refused with one clear line when it is cut, added to, or noise', async () => {
    const change = fc.oneof(
      fc.nat({ max: bytes.length - 1 }).map((length) => bytes.subarray(0, length)),
      fc.uint8Array({ minLength: 1, maxLength: 50 }).map((more) => Buffer.concat([bytes, more])),
      fc.uint8Array({ maxLength: 2_000 }).map((noise) => Buffer.from(noise)),
      fc
        .tuple(fc.nat({ max: bytes.length }), fc.uint8Array({ minLength: 1, maxLength: 9 }))
        .map(([at, more]) => Buffer.concat([bytes.subarray(0, at), more, bytes.subarray(at)])),
    );
    await fc.assert(
      fc.property(change, (changed) => {
        expect(refusal(changed)).toMatch(/^[^\n]+$/);
      }),
      { numRuns: 150 },
    );
  });
});

describe('a pack that a stranger has signed', () => {
  const honest = { 'results.json': 'abc' };

  it('is taken where it is what it says', () => {
    expect(refusal(forged(honest, honest))).toBeNull();
  });

  it.each([
    ['removes a file', { ...honest, 'history.jsonl': 'x' }, honest, 'history.jsonl is missing'],
    ['adds a file', honest, { ...honest, 'extra.json': 'x' }, 'the lab does not write'],
    ['edits a verdict', honest, { 'results.json': 'abd' }, 'results.json does not match'],
    ['edits a length', honest, { 'results.json': 'abcd' }, 'results.json does not match'],
    ['climbs out', { '../evil': 'x' }, { '../evil': 'x' }, 'is not a valid path in a pack'],
    ['climbs out behind the manifest', honest, { ...honest, '../evil': 'x' }, 'the lab does not write'],
    ['names an absolute path', { '/tmp/evil': 'x' }, { '/tmp/evil': 'x' }, 'is not a valid path in a pack'],
    ['goes deeper than a gate', { 'a/b/c': 'x' }, { 'a/b/c': 'x' }, 'is not a valid path in a pack'],
    ['names one file in two cases', { a: 'x', A: 'x' }, { a: 'x', A: 'x' }, 'names a file twice'],
    ['names nothing', {}, {}, 'files'],
  ])('and %s is refused', (_what, said, holds, line) => {
    expect(refusal(forged(said, holds))).toContain(line);
  });

  it.each([
    ['a link', header('results.json', 0, 'SymbolicLink')],
    ['a hard link', header('results.json', 0, 'Link')],
    ['a directory', header('results', 0, 'Directory')],
    ['the manifest again', Buffer.concat([header('manifest.json', 1), block('x')])],
    ['nonsense', Buffer.alloc(512, 7)],
  ])('and holds %s is refused', (_what, more) => {
    expect(refusal(forged(honest, honest, more))).toMatch(/^[^\n]+$/);
  });

  it.each([
    ['an entry of an unknown type', Buffer.concat([header('results.json', 3, 'SolarisACL'), block('abd')])],
    ['an extended header', Buffer.concat([header('x', 13, 'GlobalExtendedHeader'), block('13 path=evil\n')])],
    [
      'an entry behind its end',
      Buffer.concat([Buffer.alloc(1_024), header('results.json', 3), block('abd')]),
    ],
  ])('and holds %s, which another tar may unpack, is refused', (_what, more) => {
    expect(refusal(forged(honest, honest, more))).toMatch('the lab does not write');
  });

  it('and hides a file behind an empty block, where another tar stops, is refused', () => {
    const more = Buffer.concat([Buffer.alloc(512), header('b', 1), block('x')]);
    expect(refusal(forged({ a: 'x', b: 'x' }, { a: 'x' }, more))).toContain('b is missing');
  });

  it.each([[['a/b', 'a']], [['a', 'a/b']]])(
    'and has a file and a directory of one name, %j, is refused',
    (names) => {
      const both = Object.fromEntries(names.map((name) => [name, 'x'.repeat(1_000_000)]));
      expect(refusal(forged(both, both))).toContain('EEXIST');
    },
  );

  it('and says that a file is larger than the archive is refused', () => {
    expect(refusal(header('manifest.json', 2 ** 33))).toContain('is missing');
  });
});

it('says of a manifest in another form that another lab wrote it', () => {
  const [issue] = Manifest.safeParse({ ...MANIFEST_FORMAT, version: 3, more: true }).error?.issues ?? [];
  expect(issue?.message).toBe(
    'is not 2, the only pack format that this version of the lab reads; ' +
      'verify the pack with the version that created it',
  );
});

describe('the key', () => {
  it('is made once, for its owner alone', () => {
    const file = path.join(place, 'once', 'key.pem');
    const first = loadOrCreateSigningKey(file);
    expect(first.isNew).toBe(true);
    expectFileMode(file, 0o600);
    expect(loadOrCreateSigningKey(file)).toMatchObject({ isNew: false, fingerprint: first.fingerprint });
  });

  needs(checkProgram('git')).it.each(['key.pem', '#key [1].pem'])(
    'is ignored by git as %s, unlike the files beside it',
    (name) => {
      const cwd = fresh();
      execFileSync('git', ['init', '--quiet'], { cwd });
      for (const file of ['.gitignore', 'ignored', 'kept']) writeFileSync(path.join(cwd, file), 'ignored');
      loadOrCreateSigningKey(path.join(cwd, name));
      loadOrCreateSigningKey(path.join(cwd, '.aethel', name));
      const seen = execFileSync('git', ['ls-files', '--others', '--exclude-per-directory=.gitignore'], {
        cwd,
      });
      expect(String(seen)).toBe('.aethel/.gitignore\n.gitignore\nkept\n');
    },
  );

  needs(FILE_MODES).it('is refused when others can read it, or when it is none', () => {
    const open = path.join(place, 'open.pem');
    writeFileSync(open, 'x', { mode: 0o644 });
    expect(() => loadOrCreateSigningKey(open)).toThrow('can be read by other users');
    const rsa = path.join(place, 'rsa.pem');
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 1024 });
    writeFileSync(rsa, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
    expect(() => loadOrCreateSigningKey(rsa)).toThrow('of type rsa');
  });
});

let directories = 0;
function fresh(): string {
  directories += 1;
  const directory = path.join(place, `out-${directories}`);
  mkdirSync(directory);
  return directory;
}

/** @returns why it is refused; null where it is not */
function refusal(changed: Uint8Array): string | null {
  const file = path.join(place, 'changed.tar.gz');
  writeFileSync(file, gzipSync(changed));
  try {
    openPack(file, null, fresh());
    return null;
  } catch (error) {
    if (!(error instanceof PackRefusedError)) throw error;
    return error.message;
  }
}

/** A manifest that says one thing and an archive that holds another, signed as it should be. */
function forged(
  said: Readonly<Record<string, string>>,
  holds: Readonly<Record<string, string>>,
  more: Uint8Array = new Uint8Array(),
): Buffer {
  const manifest = serializeManifest({
    run: 'run-1',
    verdict: 'pass',
    packedAt: '2026-01-01T00:00:00.000Z',
    commit: null,
    dirty: false,
    files: Object.entries(said).map(([name, text]) => ({
      path: name,
      sha256: createHash('sha256').update(text).digest('hex'),
    })),
  });
  const pem = key.publicKey.export({ type: 'spki', format: 'pem' });
  const entries: readonly (readonly [string, string | Buffer])[] = [
    ['manifest.json', manifest],
    ['manifest.sig', sign(null, manifest, key.privateKey)],
    ['signer.pem', pem],
    ...Object.entries(holds),
  ];
  const blocks = entries.flatMap(([name, content]) => [
    header(name, Buffer.byteLength(content)),
    block(content),
  ]);
  return Buffer.concat([...blocks, more, Buffer.alloc(1_024)]);
}

function header(name: string, size: number, type: Header['type'] = 'File'): Buffer {
  const bytesOfHeader = Buffer.alloc(512);
  const linkpath = type.endsWith('Link') ? { linkpath: '/etc/passwd' } : {};
  new Header({ path: name, size, type, mode: 0o644, mtime: new Date(0), ...linkpath }).encode(bytesOfHeader);
  return bytesOfHeader;
}

function block(content: string | Buffer): Buffer {
  const body = Buffer.from(content);
  return Buffer.concat([body, Buffer.alloc((512 - (body.length % 512)) % 512)]);
}
