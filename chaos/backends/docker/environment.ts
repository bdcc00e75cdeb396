/** Describes where a run took place: source, machine, engine and images. Part of every report. */
import { execFile } from 'node:child_process';
import os from 'node:os';
import { promisify } from 'node:util';
import { connectEngine, describeEngineVersion } from './engine.ts';
import { FAULTS_IMAGE, inspectImage, SOURCE_LABEL } from './image.ts';
import type { LabBackend } from '../../core/cluster.ts';
import type { Environment } from '../../core/run/results.ts';

/**
 * @param images those that the nodes run
 * @param checkout a directory of the project under test, whose commit the reports name
 */
export async function describeEnvironment(
  backend: LabBackend,
  images: readonly string[] = [],
  checkout = process.cwd(),
): Promise<Environment> {
  const [commit, changes, docker] = await Promise.all([
    git(checkout, 'rev-parse', 'HEAD'),
    git(checkout, 'status', '--porcelain'),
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

async function git(cwd: string, ...args: readonly string[]): Promise<string | null> {
  try {
    return (await promisify(execFile)('git', [...args], { cwd })).stdout.trim();
  } catch {
    return null;
  }
}
