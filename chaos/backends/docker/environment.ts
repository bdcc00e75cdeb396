/**
 * Describes where a run took place: the Git commit, the machine, the container engine and the images. Every report of
 * the lab includes this description.
 */
import { execFile } from 'node:child_process';
import os from 'node:os';
import { promisify } from 'node:util';
import { connectEngine, describeEngineVersion } from './engine.ts';
import { FAULTS_IMAGE, inspectImage, SOURCE_HASH_LABEL } from './image.ts';
import type { LabBackend } from '../../core/cluster.ts';
import type { Environment } from '../../core/run/results.ts';

type EngineDescription = Pick<Environment, 'engine' | 'images'>;

/** The description for a run without containers, and for an engine that does not respond. */
const NO_ENGINE: EngineDescription = { engine: null, images: [] };

const MAX_REPORTED_IMAGES = 20;

const execFileAsync = promisify(execFile);

/**
 * Collects the description of the environment. The commit is null if Git cannot report it.
 *
 * @param imageNames The images that the nodes run.
 * @param checkoutDirectory A directory in the Git repository of the system under test.
 */
export async function describeEnvironment(
  backend: LabBackend,
  imageNames: readonly string[] = [],
  checkoutDirectory = process.cwd(),
): Promise<Environment> {
  const [commit, uncommittedChanges, engineDescription] = await Promise.all([
    runGit(checkoutDirectory, 'rev-parse', 'HEAD'),
    runGit(checkoutDirectory, 'status', '--porcelain'),
    backend === 'containers' ? describeEngine(imageNames).catch(() => NO_ENGINE) : NO_ENGINE,
  ]);
  const cpus = os.cpus();

  return {
    commit,
    dirty: uncommittedChanges !== null && uncommittedChanges !== '',
    node: process.version,
    platform: `${process.platform} ${process.arch}`,
    kernel: `${os.type()} ${os.release()}`,
    cpu: cpus[0]?.model ?? 'unknown',
    cores: cpus.length,
    memoryBytes: os.totalmem(),
    ...engineDescription,
  };
}

/** Describes the engine, the nodes' images and the image with the lab's tools. Missing images are left out. */
async function describeEngine(imageNames: readonly string[]): Promise<EngineDescription> {
  const engine = await connectEngine();
  const version = await describeEngineVersion(engine);

  const reportedNames = [...imageNames, FAULTS_IMAGE].slice(0, MAX_REPORTED_IMAGES);
  const pendingDescriptions = reportedNames.map(async (name) => {
    const image = await inspectImage(engine, name);
    if (image === null) return null;
    // `source` is the hash of the inputs from which the image was built, if the image has that label.
    return { name, id: image.id, source: image.labels[SOURCE_HASH_LABEL] ?? '' };
  });
  const descriptions = await Promise.all(pendingDescriptions);

  return { engine: version, images: descriptions.filter((description) => description !== null) };
}

/** Returns the output of a Git command, or null if the command fails. */
async function runGit(directory: string, ...args: readonly string[]): Promise<string | null> {
  try {
    const { stdout } = await execFileAsync('git', [...args], { cwd: directory });
    return stdout.trim();
  } catch {
    return null;
  }
}
