/**
 * Finds out why no Docker engine answers, and what to do about it: a wrong address, a missing or forbidden socket, or a
 * host where nothing listens. testcontainers tries several ways and does not report the reasons. Worse, if
 * `DOCKER_HOST` names a missing socket, it uses the machine's own engine, while the docker command line does not.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { request } from 'node:http';
import type { RequestOptions } from 'node:http';
import { homedir } from 'node:os';
import path from 'node:path';

export interface EngineTrouble {
  readonly what: string;
  readonly remedy: string;
}

type Env = Readonly<Record<string, string | undefined>>;

const EXAMPLES = 'like unix:///var/run/docker.sock or tcp://192.0.2.1:2375';
const UNSET = 'correct DOCKER_HOST, or unset it to use the engine of this machine';
const OTHER_CONTEXT = 'start that engine, or select another one with `docker context use`';
const INSTALL = 'start Docker, or install it (https://docs.docker.com/engine/install/)';
const ANSWER_MS = 5_000;

/**
 * @param context the Docker context from which `DOCKER_HOST` was taken, if the user has not set that variable
 * @returns null if `DOCKER_HOST` is unset, or if an engine answers there
 */
export async function troubleWithDockerHost(
  env: Env,
  context?: string | null,
): Promise<EngineTrouble | null> {
  const address = env['DOCKER_HOST'];
  if (address === undefined || address.trim() === '') return null;
  const origin = context ? `the engine of the Docker context ${context}` : 'DOCKER_HOST';
  const place = parseAddress(address, origin);
  if ('what' in place) return place;
  const trouble = await troubleAt(place.options, place.shown, env);
  if (trouble === null) return null;
  if (context === 'default') {
    const what = `no Docker engine at ${place.shown}: ${trouble.what}`;
    return { what, remedy: trouble.remedy ?? INSTALL };
  }
  const remedy = context ? OTHER_CONTEXT : (trouble.remedy ?? UNSET);
  return { what: `${origin} is ${place.shown}: ${trouble.what}`, remedy };
}

/** Explains why no engine was found when `DOCKER_HOST` is unset. */
export async function troubleHere(env: Env): Promise<EngineTrouble> {
  const sockets = socketsOf(env);
  const socketPath = sockets.find((socket) => existsSync(socket));
  if (socketPath === undefined) {
    const what = `no Docker engine: there is no socket at ${sockets[0] ?? 'the usual places'}`;
    return { what, remedy: INSTALL };
  }
  const trouble = await troubleAt({ socketPath }, socketPath, env);
  const unusable = `the one at ${socketPath} answers, but testcontainers cannot use it`;
  return {
    what: `no Docker engine: ${trouble?.what ?? `${unusable} (DEBUG=testcontainers* says why)`}`,
    remedy: trouble?.remedy ?? 'start it (systemctl start docker)',
  };
}

type Place = Pick<RequestOptions, 'socketPath' | 'host' | 'port'>;

/** Parses an address, or says what is wrong with it. Messages never include its password. */
function parseAddress(
  address: string,
  origin: string,
): { readonly options: Place; readonly shown: string } | EngineTrouble {
  const url = URL.parse(address);
  const shown = address.includes('@') ? 'an address with a user' : JSON.stringify(address.slice(0, 200));
  if (url === null || !/^\w+:\/\//.test(address))
    return { what: `${origin} is ${shown}, which is not an address ${EXAMPLES}`, remedy: UNSET };
  switch (url.protocol) {
    case 'unix:':
    case 'npipe:':
      if (url.pathname.length < 2)
        return { what: `${origin} is ${shown}, which names no socket`, remedy: UNSET };
      // Testcontainers would look for the encoded path.
      if (!address.endsWith(url.pathname) && url.pathname.includes('%'))
        return {
          what: `${origin} is ${shown}, and the lab cannot use a path with blanks or special characters`,
          remedy: 'link that socket to a plain path, and name the link in DOCKER_HOST',
        };
      return { options: { socketPath: url.pathname }, shown };
    case 'tcp:':
    case 'http:':
    case 'https:':
      if (url.hostname === '') return { what: `${origin} is ${shown}, which names no host`, remedy: UNSET };
      return { options: { host: url.hostname.replace(/^\[|\]$/g, ''), port: url.port || 2375 }, shown };
    default:
      return {
        what: `${origin} is ${shown}, and the lab cannot reach an engine by ${url.protocol}//`,
        remedy: `use an address ${EXAMPLES}`,
      };
  }
}

/** @returns null when an engine answers there */
async function troubleAt(
  place: Place,
  shown: string,
  env: Env,
): Promise<{ readonly what: string; readonly remedy?: string } | null> {
  const answer = await ping(place);
  if (answer === 'OK') return null;
  const { socketPath, host, port } = place;
  switch (answer) {
    case 'ENOENT':
      return { what: 'that socket is not there' };
    case 'EACCES':
    case 'EPERM':
      return {
        what: `user ${process.getuid?.() ?? ''} may not use ${socketPath ?? shown}`,
        remedy: `join the group that owns it (sudo usermod -aG ${groupOf(socketPath)} $USER, then log in anew)`,
      };
    case 'ECONNREFUSED':
      if (socketPath === undefined) return { what: `nobody listens at ${host}:${port}` };
      if (!isSocket(socketPath)) return { what: `${socketPath} is not a socket` };
      return { what: `nobody listens at ${socketPath}`, remedy: 'start the engine (systemctl start docker)' };
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return { what: `the name ${host} does not resolve` };
    case 'timeout':
      return { what: `no answer within ${ANSWER_MS / 1000} s` };
    default:
      // The engine uses TLS. Leave the check to testcontainers, which has the certificates.
      if (env['DOCKER_TLS_VERIFY'] === '1' || shown.startsWith('"https:')) return null;
      if (answer === '400')
        return {
          what: 'the server there wants TLS',
          remedy: 'set DOCKER_TLS_VERIFY=1 and DOCKER_CERT_PATH',
        };
      return { what: `the server there is not a Docker engine (${answer})` };
  }
}

/** @returns 'OK', the status as text, 'timeout', or the system's error code */
function ping(place: Place): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  const asked = request({ ...place, path: '/_ping', agent: false });
  const late = setTimeout(() => {
    resolve('timeout');
    asked.destroy();
  }, ANSWER_MS);
  asked.once('response', (response) => {
    response.resume();
    const isEngine = response.statusCode === 200 && response.headers['api-version'] !== undefined;
    resolve(isEngine ? 'OK' : String(response.statusCode));
  });
  asked.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  asked.end();
  return promise.finally(() => {
    clearTimeout(late);
    asked.destroy();
  });
}

/** Where testcontainers looks without `DOCKER_HOST`. */
function socketsOf(env: Env): readonly string[] {
  const runtime = env['XDG_RUNTIME_DIR'];
  return [
    '/var/run/docker.sock',
    ...(runtime === undefined ? [] : [path.join(runtime, 'docker.sock')]),
    path.join(homedir(), '.docker', 'run', 'docker.sock'),
    path.join(homedir(), '.docker', 'desktop', 'docker.sock'),
    `/run/user/${process.getuid?.() ?? 0}/docker.sock`,
  ];
}

function isSocket(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.isSocket() ?? false;
}

function groupOf(socketPath: string | undefined): string {
  const gid = statSync(socketPath ?? '', { throwIfNoEntry: false })?.gid;
  const groups = existsSync('/etc/group') ? readFileSync('/etc/group', 'utf8').split('\n') : [];
  return groups.map((line) => line.split(':')).find(([, , id]) => id === String(gid))?.[0] ?? 'docker';
}
