/** Runs the lab's command line, as its users do. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { after } from 'node:test';
import { fileURLToPath } from 'node:url';
import { connectEngine } from '../../chaos/backends/containers/engine.ts';
import { localBaseImage } from '../../chaos/backends/containers/image.ts';

export const ROOT = fileURLToPath(new URL('../../', import.meta.url));
export const scratch = mkdtempSync(path.join(tmpdir(), 'aethel-targets-'));
const base = await localBaseImage(await connectEngine());
after(() => rmSync(scratch, { recursive: true, force: true }));

/** Demands this exit code. @returns what it printed */
export async function lab(
  exitCode: number,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const results = args.includes('--results') ? [] : ['--results', path.join(scratch, 'results')];
  const options = args[0] === 'new' ? [] : ['--seed', '1', ...results];
  const child = spawn(process.execPath, ['chaos/main.ts', ...args, ...options], {
    cwd: ROOT,
    env: { ...process.env, ...(base !== null && { AETHEL_BASE_IMAGE: base }), ...env },
    timeout: 600_000,
  });
  const [stdout, stderr, [status]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  assert.equal(status, exitCode, stdout + stderr);
  return stdout;
}
