/** Runs `docker compose`, and hands it a project without writing any of the project's values to a file. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { BadFileError } from '../../core/util/files.ts';
import { makeScratchDirectory, removeLabDirectory } from '../processes/run-file.ts';

export interface ComposeOptions {
  /** added to the environment of this process */
  readonly env?: Readonly<Record<string, string>>;
  /** without it, not even Ctrl-C ends the command */
  readonly signal?: AbortSignal;
}

const LINES_KEPT = 20;

/** @returns what it printed. @throws BadFileError */
export async function compose(args: readonly string[], { env, signal }: ComposeOptions): Promise<string> {
  const child = spawn('docker', ['compose', ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    signal,
    detached: signal === undefined,
  });
  const [output, complaints] = [text(child.stdout), text(child.stderr)];
  const [code] = (await once(child, 'close').catch((cause: unknown) => {
    throw new BadFileError(`docker compose: ${(cause as Error).message}`, { cause });
  })) as [number | null];
  if (code === 0) return output;
  throw composeError(`${await output}\n${await complaints}`);
}

/** Keeps the last lines of compose's output. */
export function composeError(output: string): BadFileError {
  return new BadFileError(`docker compose: ${output.trim().split('\n').slice(-LINES_KEPT).join('\n')}`);
}

/** A compose file as JSON, as far as this module reads it. */
export interface ComposeProject {
  readonly services: Readonly<
    Record<string, { readonly labels?: unknown; readonly ports?: readonly PublishedPort[] | undefined }>
  >;
}

interface PublishedPort {
  readonly protocol?: string | undefined;
}

export interface ComposeFile extends Disposable {
  /** in the order in which compose must read them */
  readonly files: readonly string[];
  /** compose needs these variables to read the files */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Testcontainers takes only files, and any value of a project may be a secret. So the temporary file has a variable in
 * place of each text, and the texts travel in compose's environment.
 *
 * @param project as `docker compose config` prints it: a dollar sign is doubled
 * @param publishesTcp if false, the services publish only the UDP ports of `project`, whatever earlier files say
 */
export function writeComposeFile(project: ComposeProject, { publishesTcp = true } = {}): ComposeFile {
  const values: string[] = [];
  const json = JSON.stringify(project, (_key, value: unknown) =>
    typeof value === 'string' ? `\${LAB_TEXT_${values.push(value.replaceAll('$$', '$')) - 1}}` : value,
  );
  const directory = makeScratchDirectory('compose');
  const file = path.join(directory, 'compose.json');
  writeFileSync(file, json);
  const portsFile = path.join(directory, 'ports.yml');
  if (!publishesTcp) writeFileSync(portsFile, renderUdpPortsOnly(project));
  return {
    files: publishesTcp ? [file] : [file, portsFile],
    env: Object.fromEntries(values.map((value, i) => [`LAB_TEXT_${i}`, value])),
    [Symbol.dispose]: () => removeLabDirectory(directory),
  };
}

/** Compose merges the ports of its files. Only the YAML tag `!override` removes some, and JSON has no tags. */
function renderUdpPortsOnly({ services }: ComposeProject): string {
  const lines = Object.entries(services).map(([name, { ports = [] }]) => {
    const udpPorts = ports.filter(({ protocol }) => protocol === 'udp');
    return `  ${JSON.stringify(name)}: { ports: !override ${JSON.stringify(udpPorts)} }\n`;
  });
  return `services:\n${lines.join('')}`;
}
