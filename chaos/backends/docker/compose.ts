/**
 * Runs the command `docker compose` for the lab. Also writes temporary Compose files in a form that keeps the values of
 * the project, which may be secrets, off the disk.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { BadFileError } from '../../core/util/files.ts';
import { makeScratchDirectory, removeLabDirectory } from '../processes/run-file.ts';

export interface ComposeOptions {
  /** Variables that the command gets in addition to the environment of this process. */
  readonly env?: Readonly<Record<string, string>>;
  /** Aborts the command. Without a signal, the command runs detached, so that not even Ctrl-C interrupts it. */
  readonly signal?: AbortSignal | undefined;
  /** The command's standard input, which Compose reads as the file `-`. */
  readonly input?: string;
}

/** How many lines of Compose's output an error message includes. */
const MAX_ERROR_LINES = 20;
/** A build or a pull that has printed nothing for this long has stalled. Sound ones can be silent for many minutes. */
const SILENCE_LIMIT_MINUTES = 30;
/** Matches as much text as one variable can hold. Linux starts no program with a variable of more than 128 KiB. */
const VARIABLE_CONTENT = /.{1,30000}/gsu;

/**
 * Runs `docker compose` with these arguments, and returns its standard output.
 *
 * @throws BadFileError if the command cannot be started, is aborted, stalls or fails
 */
export async function runDockerCompose(
  args: readonly string[],
  { env, signal, input }: ComposeOptions,
): Promise<string> {
  const child = spawn('docker', ['compose', ...args], {
    env: { ...process.env, ...env },
    signal,
    detached: signal === undefined,
  });
  // A command that exits without reading its input reports the reason itself.
  child.stdin.on('error', () => undefined).end(input);
  const pendingOutput = text(child.stdout);
  const pendingErrorOutput = text(child.stderr);

  let hasStalled = false;
  using silenceTimer = setTimeout(() => {
    hasStalled = child.kill();
  }, SILENCE_LIMIT_MINUTES * 60_000);
  for (const stream of [child.stdout, child.stderr]) stream.on('data', () => silenceTimer.refresh());

  const closeEventArguments = await once(child, 'close').catch((cause: unknown) => {
    throw new BadFileError(`docker compose: ${(cause as Error).message}`, { cause });
  });
  const [exitCode] = closeEventArguments as [number | null];
  if (hasStalled) {
    throw new BadFileError(
      `docker compose: no output for ${SILENCE_LIMIT_MINUTES} minutes. Pull or build the project's images first`,
    );
  }
  if (exitCode === 0) return pendingOutput;

  const output = await pendingOutput;
  const errorOutput = await pendingErrorOutput;
  throw createComposeError(`${output}\n${errorOutput}`);
}

/** Creates an error whose message contains the last lines of Compose's output. */
export function createComposeError(output: string): BadFileError {
  if (/MarshalJSON for type \*?types\.SSHKey/.test(output)) {
    return new BadFileError(
      'the lab cannot read a project whose `build.ssh` has the path of a key, because Compose cannot print it as ' +
        'JSON. Add the key to your SSH agent, and write `ssh: [default]`',
    );
  }

  const lastLines = output.trim().split('\n').slice(-MAX_ERROR_LINES);
  return new BadFileError(`docker compose: ${lastLines.join('\n')}`);
}

/** Compose prints a literal dollar sign as `$$`. */
export function unescapeDollarSigns(text: string): string {
  return text.replaceAll('$$', '$');
}

/** The content of a Compose file. The type declares only the fields that the backend needs to know. */
export interface ComposeProject {
  readonly services: Readonly<Record<string, ComposeService>>;
}

interface ComposeService {
  readonly labels?: unknown;
  readonly post_start?: unknown;
  readonly ports?: readonly PublishedPort[] | undefined;
}

interface PublishedPort {
  readonly protocol?: string | undefined;
}

/** A project that has been written to temporary files. Disposing of this object deletes the files. */
export interface ComposeFile extends Disposable {
  /** The paths of the files, in the order in which Compose must read them. */
  readonly files: readonly string[];
  /** The environment variables that Compose needs to read the files. */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Writes a project to a temporary Compose file, because testcontainers accepts only files. Any string in a project may
 * be a secret, so the file contains a variable in place of each string. The strings themselves reach Compose through
 * its environment.
 *
 * @param project The project in the form that `docker compose config` prints, in which a literal `$` is written `$$`.
 * @param options If `publishesTcp` is false, the services publish only the UDP ports of `project`, even if earlier
 *   Compose files list other ports.
 */
export function writeComposeFile(
  project: ComposeProject,
  options: { publishesTcp?: boolean } = {},
): ComposeFile {
  const { publishesTcp = true } = options;

  const extractedStrings: string[] = [];
  const json = JSON.stringify(project, (_key, value: unknown) => {
    if (typeof value !== 'string') return value;

    // Compose does not interpolate the value of a variable, so the dollar signs are unescaped here.
    const parts = unescapeDollarSigns(value).match(VARIABLE_CONTENT) ?? [''];
    return parts.map((part) => `\${LAB_TEXT_${extractedStrings.push(part) - 1}}`).join('');
  });

  const directory = makeScratchDirectory('compose');
  const projectFile = path.join(directory, 'compose.json');
  writeFileSync(projectFile, json);
  const files = [projectFile];

  if (!publishesTcp) {
    const portsFile = path.join(directory, 'ports.yml');
    writeFileSync(portsFile, renderUdpPortsOnly(project));
    files.push(portsFile);
  }

  return {
    files,
    env: Object.fromEntries(extractedStrings.map((value, index) => [`LAB_TEXT_${index}`, value])),
    [Symbol.dispose]: () => removeLabDirectory(directory),
  };
}

/**
 * Renders a Compose file that leaves each service only its UDP ports. Compose normally merges the ports from all its
 * files, and only the YAML tag `!override` can remove a port. JSON has no tags, so this file is YAML.
 */
function renderUdpPortsOnly(project: ComposeProject): string {
  const lines = Object.entries(project.services).map(([serviceName, service]) => {
    const { ports = [] } = service;
    const udpPorts = ports.filter((port) => port.protocol === 'udp');
    return `  ${JSON.stringify(serviceName)}: { ports: !override ${JSON.stringify(udpPorts)} }\n`;
  });
  return `services:\n${lines.join('')}`;
}
