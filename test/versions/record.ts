/**
 * `node test/versions/record.ts COMMIT`: keeps the node of that commit, so that the tests can run it beside today's.
 *
 * The record has the node's own code, bundled and compressed. Packages are those of today's node_modules. It stands in
 * the repository because a clone may lack the history. When a version is pushed to users, record it: the tests in
 * test/node/mixed-versions.test.ts then say whether the next one works with it.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, constants } from 'node:zlib';
import { build } from 'esbuild';
import { PREVIOUS, type RecordedNode } from './previous.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const ENTRIES = {
  'aethel-node': 'node/main.ts',
  'verifying-worker': 'node/signing/verifying-worker.ts',
  'writing-worker': 'node/storage/writing-worker.ts',
};

const [wanted] = process.argv.slice(2);
if (wanted === undefined) {
  console.error('usage: node test/versions/record.ts COMMIT');
  process.exit(2);
}
const commit = execFileSync('git', ['rev-parse', `${wanted}^{commit}`], {
  cwd: ROOT,
  encoding: 'utf8',
}).trim();
const directory = mkdtempSync(path.join(tmpdir(), 'aethel-version-'));
try {
  const sources = execFileSync('git', ['archive', commit], {
    cwd: ROOT,
    maxBuffer: 2 ** 28,
  });
  execFileSync('tar', ['-x', '-C', directory], { input: sources });
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(directory, 'node_modules'));
  const out = path.join(directory, 'out');
  await build({
    absWorkingDir: directory,
    entryPoints: ENTRIES,
    outdir: out,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node24',
    minify: true,
    legalComments: 'none',
  });
  const files = Object.fromEntries(
    readdirSync(out)
      .toSorted()
      .map((name) => [name, readFileSync(path.join(out, name), 'utf8')]),
  );
  const text = Buffer.from(JSON.stringify({ commit, files } satisfies RecordedNode));
  const compressed = brotliCompressSync(text, { params: { [constants.BROTLI_PARAM_LGWIN]: 24 } });
  writeFileSync(PREVIOUS, compressed);
  console.log(`${commit}: ${Math.round(compressed.length / 1024)} KiB`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
