/**
 * Builds the node (this project's server program) from a checkout of the repository, so that a benchmark can run it.
 *
 * The build uses the checkout's own build script, packages and Node.js executable. The flags and the environment
 * variables come from the checkout's Dockerfile, so that the node runs as it would in its container image.
 */
import { execFile } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startNodes, type NodeBuild } from './nodes.ts';
import { stopProcess, type Sandbox } from './sandbox.ts';

const execFileAsync = promisify(execFile);

/** The root directory of the checkout that contains this file. */
export const THIS_CHECKOUT = fileURLToPath(new URL('..', import.meta.url));

/**
 * Matches the Dockerfile's variables for paths and addresses inside the container. They are not copied, because each
 * node of a benchmark has its own paths and addresses.
 */
const CONTAINER_ONLY_VARIABLES = /^AETHEL_(STATE_DIR|HTTP_HOST|HTTP_PORT|P2P_LISTEN)$/;

/** Matches `NAME=value` or `NAME="value"`. The groups are the name, the quoted value and the unquoted value. */
const ENV_ASSIGNMENT = /(\w+)=(?:"([^"]*)"|(\S*))/g;

/**
 * Bundles the node into the sandbox, which is the benchmark's temporary directory. Like the build of the container
 * image, it then starts the node once to fill V8's compile cache.
 *
 * @param checkout A directory in which `npm ci` has run.
 */
export async function buildNode(sandbox: Sandbox, checkout = THIS_CHECKOUT): Promise<NodeBuild> {
  const outputDirectory = sandbox.createDirectory('dist');
  await execFileAsync('npm', ['run', 'build', '--', outputDirectory], {
    cwd: checkout,
    signal: sandbox.signal,
  });

  const dockerfile = readFileSync(join(checkout, 'Dockerfile'), 'utf8');
  const { flags, program, env } = parseDockerfile(dockerfile);
  const build: NodeBuild = {
    command: [resolveNodeExecutable(checkout), ...flags],
    program: join(outputDirectory, program),
    env: { ...env, NODE_COMPILE_CACHE: sandbox.createDirectory('compiled') },
  };

  const warmUpNodes = await startNodes(build, 1, sandbox);
  for (const { child } of warmUpNodes) await stopProcess(child, 'SIGTERM');
  return build;
}

/**
 * Extracts from a Dockerfile how the image starts the node.
 *
 * @returns The flags for Node.js and the program's file name, both from the ENTRYPOINT instruction, and the variables
 *   of all ENV instructions.
 * @throws If the ENTRYPOINT does not have the form `["node", FLAGS..., PROGRAM]`.
 */
export function parseDockerfile(
  text: string,
): Pick<NodeBuild, 'program' | 'env'> & { readonly flags: readonly string[] } {
  // A backslash at the end of a line continues the instruction on the next line.
  const lines = text.replaceAll(/\\\r?\n/g, ' ').split('\n');

  const entrypointJson = listInstructionArguments(lines, 'ENTRYPOINT').at(-1) ?? '[]';
  const [executable, ...nodeArgs] = JSON.parse(entrypointJson) as string[];
  const flags = nodeArgs.slice(0, -1);
  const program = nodeArgs.at(-1);
  if (executable !== 'node' || program === undefined)
    throw new Error(
      'the benchmark cannot tell how to start the node, because the ENTRYPOINT in the Dockerfile does not have ' +
        'the form ["node", ...flags, program]. Change the ENTRYPOINT, or adapt bench/build.ts',
    );

  const allVariables = listInstructionArguments(lines, 'ENV').flatMap(parseEnvAssignments);
  const variables = allVariables.filter(([name]) => !CONTAINER_ONLY_VARIABLES.test(name));
  return { flags, program: basename(program), env: Object.fromEntries(variables) };
}

/** Returns the Node.js executable among the checkout's packages, or the running executable if there is none. */
function resolveNodeExecutable(checkout: string): string {
  const installedExecutables = globSync('node_modules/node-*/bin/node{,.exe}', { cwd: checkout });
  return resolve(checkout, installedExecutables[0] ?? process.execPath);
}

/** Returns the text after the keyword for each occurrence of a Dockerfile instruction. */
function listInstructionArguments(lines: readonly string[], instruction: string): readonly string[] {
  const instructionLines = lines.filter((line) => line.startsWith(`${instruction} `));
  return instructionLines.map((line) => line.slice(instruction.length));
}

/** Parses the arguments of one ENV instruction. */
function parseEnvAssignments(text: string): (readonly [name: string, value: string])[] {
  return Array.from(text.matchAll(ENV_ASSIGNMENT), (match) => {
    const [, name = '', quotedValue, unquotedValue] = match;
    return [name, quotedValue ?? unquotedValue ?? ''];
  });
}
