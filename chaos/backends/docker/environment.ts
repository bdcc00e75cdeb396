/** Describes where a run took place: source, machine, engine and images. Part of every report. */
import { execFile } from 'node:child_process';
import os from 'node:os';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { IS_PACKAGED } from '../../core/util/program.ts';
import { connectEngine, describeEngineVersion } from './engine.ts';
import { FAULTS_IMAGE, inspectImage, SOURCE_LABEL } from './image.ts';
import type { LabBackend } from '../../core/cluster.ts';
import type { Environment } from '../../core/run/results.ts';

/** The packaged lab has no git checkout, so its reports name the commit of the project under test. */
const ROOT = IS_PACKAGED ? process.cwd() : fileURLToPath(new URL('../../../', import.meta.url));

/** @param images those that the nodes run */
export async function describeEnvironment(
  backend: LabBackend,
  images: readonly string[] = [],
): Promise<Environment> {
  const [commit, changes, docker] = await Promise.all([
    git('rev-parse', 'HEAD'),
    git('status', '--porcelain'),
    backend === 'containers' ? describeEngine(images).catch(() => NO_ENGINE) : NO_ENGINE,
  ]);
  const cores = os.cpus();
  return {
    commit,
    dirty: changes !== null && changes !== '',
    node: process.version,
    platform: `${process.platform} ${process.arch}`,
    kernel: `${os.type()} ${os.release()}`,
    cpu: cores[0]?.model ?? 'unknown',
    cores: cores.length,
    memoryBytes: os.totalmem(),
    ...docker,
  };
}

const NO_ENGINE: Pick<Environment, 'engine' | 'images'> = { engine: null, images: [] };

async function describeEngine(images: readonly string[]): Promise<Pick<Environment, 'engine' | 'images'>> {
  const engine = await connectEngine();
  const version = await describeEngineVersion(engine);
  const found = await Promise.all(
    [...images, FAULTS_IMAGE]
      .slice(0, 20)
      .map(async (name) => ({ name, image: await inspectImage(engine, name) })),
  );
  return {
    engine: version,
    images: found.flatMap(({ name, image }) =>
      image === null ? [] : [{ name, id: image.id, source: image.labels[SOURCE_LABEL] ?? '' }],
    ),
  };
}

async function git(...args: readonly string[]): Promise<string | null> {
  try {
    return (await promisify(execFile)('git', [...args], { cwd: ROOT })).stdout.trim();
  } catch {
    return null;
  }
}
