/**
 * Builds the node of a checkout, and finds out how that checkout starts it. The checkout's own build script, packages
 * and Node are used, and the flags and the environment come from its Dockerfile.
 */
import { execFile } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startNodes, type Build } from './nodes.ts';
import { stopProcess, type Sandbox } from './sandbox.ts';

export const THIS_CHECKOUT = fileURLToPath(new URL('..', import.meta.url));

/** Paths and addresses inside the container. Each node here has its own. */
const CONTAINER_ONLY = /^AETHEL_(STATE_DIR|HTTP_HOST|HTTP_PORT|P2P_LISTEN)$/;

/**
 * Bundles the node into the sandbox. Like the image's build, it then starts the node once to fill V8's compile cache.
 *
 * @param checkout a directory in which `npm ci` has run
 */
export async function buildNode(sandbox: Sandbox, checkout = THIS_CHECKOUT): Promise<Build> {
  const dist = sandbox.newDirectory('dist');
  await promisify(execFile)('npm', ['run', 'build', '--', dist], { cwd: checkout, signal: sandbox.signal });
  const { flags, program, env } = parseDockerfile(readFileSync(join(checkout, 'Dockerfile'), 'utf8'));
  const [pinnedNode = process.execPath] = globSync('node_modules/node-*/bin/node{,.exe}', { cwd: checkout });
  const build: Build = {
    command: [resolve(checkout, pinnedNode), ...flags],
    program: join(dist, program),
    env: { ...env, NODE_COMPILE_CACHE: sandbox.newDirectory('compiled') },
  };
  for (const { child } of await startNodes(build, 1, sandbox)) await stopProcess(child, 'SIGTERM');
  return build;
}

/**
 * @returns Node's flags and the program's file name from ENTRYPOINT, and the variables of all ENV instructions
 * @throws unless the ENTRYPOINT is `["node", FLAGS..., PROGRAM]`
 */
export function parseDockerfile(
  text: string,
): Pick<Build, 'program' | 'env'> & { readonly flags: readonly string[] } {
  const lines = text.replaceAll(/\\\r?\n/g, ' ').split('\n');
  const argumentsOf = (instruction: string): readonly string[] =>
    lines.filter((line) => line.startsWith(`${instruction} `)).map((line) => line.slice(instruction.length));
  const [executable, ...flags] = JSON.parse(argumentsOf('ENTRYPOINT').at(-1) ?? '[]') as string[];
  const program = flags.pop();
  if (executable !== 'node' || program === undefined)
    throw new Error('the ENTRYPOINT of the Dockerfile does not start a program with node');
  const variables = argumentsOf('ENV')
    .flatMap((pairs) => [...pairs.matchAll(/(\w+)=(?:"([^"]*)"|(\S*))/g)])
    .map(([, name = '', quoted, bare]) => [name, quoted ?? bare ?? ''] as const)
    .filter(([name]) => !CONTAINER_ONLY.test(name));
  return { flags, program: basename(program), env: Object.fromEntries(variables) };
}
