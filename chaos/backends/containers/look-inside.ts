/** Reads files out of an image without running it, so it works for images without a shell, and for untrusted ones. */
import { Parser } from 'tar';
import type { ReadEntry } from 'tar';
import type { ContainerRuntimeClient } from 'testcontainers';
import { labelsOf } from './engine.ts';
import type { Container } from './engine.ts';

/** dpkg's list takes 1 KB per package. */
const FILE_BYTES_MAX = 32 * 1_048_576;

export interface Inside {
  /** ISO 8601 */
  readonly createdAt: string;
  readonly labels: Readonly<Record<string, string>>;
  /** `NAME=value`; may hold secrets */
  readonly env: readonly string[];
  /** by path; without those that are missing, are links, or are too large */
  readonly files: ReadonlyMap<string, string>;
}

/** @param runId labels the container that holds the files meanwhile, so that `clean` finds it if the lab is killed */
export async function lookInside(
  engine: ContainerRuntimeClient,
  image: string,
  paths: readonly string[],
  runId: string,
): Promise<Inside> {
  const { dockerode } = engine.container;
  const { Created, Config } = await dockerode.getImage(image).inspect();
  const container = await dockerode.createContainer({
    Image: image,
    Entrypoint: ['never-started'],
    Labels: labelsOf(runId),
    HostConfig: { NetworkMode: 'none' },
  });
  try {
    const files = new Map<string, string>();
    for (const path of paths) {
      const text = await readFile(container, path);
      if (text !== null) files.set(path, text);
    }
    return { createdAt: Created, labels: Config.Labels ?? {}, env: Config.Env ?? [], files };
  } finally {
    await container.remove({ force: true, v: true });
  }
}

async function readFile(container: Container, path: string): Promise<string | null> {
  const archive = await container.getArchive({ path }).catch((error: { readonly statusCode?: number }) => {
    if (error.statusCode === 404) return null;
    throw error;
  });
  if (archive === null) return null;
  return new Promise((resolve, reject) => {
    let text: Promise<string> | null = null;
    const parser = new Parser({
      filter: (name, { size }) => !name.includes('/') && size <= FILE_BYTES_MAX,
      onReadEntry: (entry: ReadEntry) => {
        if (entry.type === 'File') text = entry.concat().then(String);
        else entry.resume();
      },
    });
    parser.on('end', () => resolve(text)).on('error', reject);
    archive.on('error', reject).pipe(parser);
  });
}
