/** The lab uploads the host mounts that the engine cannot see. platforms/engines.system.ts has such an engine. */
import { execFileSync } from 'node:child_process';
import { linkSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { connectEngine, removeRun, runInTemporaryContainer } from '../../backends/docker/engine.ts';
import { ensureFaultsImage, FAULTS_IMAGE } from '../../backends/docker/image.ts';
import { MountCopier } from '../../compose/mount-copier.ts';
import { createRunId } from '../../core/run/run-directory.ts';
import { newDirectory } from '../support/directory.ts';

const engine = await connectEngine();
await ensureFaultsImage(engine, console.log, undefined);

class UploadingCopier extends MountCopier {
  override async isHiddenFromEngine(): Promise<boolean> {
    return true;
  }
}

let runId: string;
let source: string;

beforeEach(() => {
  runId = createRunId();
  source = path.join(newDirectory(), '@my data');
  mkdirSync(source);
  writeFileSync(path.join(source, 'large'), Buffer.alloc(2 ** 20));
  for (let i = 1; i <= 8; i += 1) linkSync(path.join(source, 'large'), path.join(source, `name-${i}`));
});

afterEach(async () => {
  expect((await removeRun(engine, runId, null)).leftovers).toEqual([]);
});

function upload(limitMib: number): Promise<string> {
  const options = { runId, limitMib, signal: new AbortController().signal, reportProgress: () => undefined };
  return new UploadingCopier(engine, options).copy(source, `upload-${runId}`, []);
}

it('uploads every name of a file and its links, but no pipe', async () => {
  symlinkSync('large', path.join(source, 'link'));
  execFileSync('mkfifo', [path.join(source, 'middle.pipe')]);

  await upload(5);

  const script = 'cd /volume; find . -type f -size 1024k | wc -l; readlink link; find . -type p';
  const errand = { runId, image: FAULTS_IMAGE, script, volume: `upload-${runId}` };
  expect(await runInTemporaryContainer(engine, errand)).toEqual({ exitCode: 0, output: '9\nlarge' });
});

it('refuses a directory above the limit', async () => {
  writeFileSync(path.join(source, 'other'), Buffer.alloc(2 ** 21));

  await expect(upload(2)).rejects.toThrow(/its 3\.0 MiB would bring all copies above the limit of 2 MiB/);
});
