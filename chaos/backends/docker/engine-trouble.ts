/**
 * Finds out why no Docker engine responds, and what the user can do about it. Typical causes are a wrong address, a
 * missing socket, a socket that the user may not access, and a host where nothing listens.
 *
 * ./engine.ts needs this diagnosis because testcontainers tries several addresses and does not report why they fail.
 * Worse, if DOCKER_HOST names a missing socket, testcontainers silently uses the machine's default engine, whereas the
 * `docker` command does not.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { request } from 'node:http';
import type { RequestOptions } from 'node:http';
import { homedir } from 'node:os';
import path from 'node:path';

/** A reason why the engine cannot be used, in words for the user. */
export interface EngineTrouble {
  readonly description: string;
  /** What the user can do about the problem. */
  readonly remedy: string;
}

/** A reason why an address does not respond. If there is no specific remedy, the caller adds a general remedy. */
interface ConnectionProblem {
  readonly reason: string;
  readonly remedy?: string;
}

type EnvironmentVariables = Readonly<Record<string, string | undefined>>;
type ConnectionOptions = Pick<RequestOptions, 'socketPath' | 'host' | 'port'>;

interface EngineAddress {
  readonly options: ConnectionOptions;
  /** The address as it appears in messages. The text never contains a password. */
  readonly displayText: string;
}

const ADDRESS_EXAMPLES = 'like unix:///var/run/docker.sock or tcp://192.0.2.1:2375';
const DOCKER_HOST_REMEDY = 'correct DOCKER_HOST, or unset it to use the engine of this machine';
const CONTEXT_REMEDY = 'start that engine, or select another context with `docker context use`';
const INSTALL_REMEDY = 'start Docker, or install it (https://docs.docker.com/engine/install/)';

const PING_TIMEOUT_MS = 5_000;
const DEFAULT_ENGINE_PORT = 2375;
const MAX_DISPLAYED_ADDRESS_LENGTH = 200;

/**
 * Checks whether an engine responds at the address in DOCKER_HOST.
 *
 * @param context If the caller has filled in DOCKER_HOST from a Docker context, the name of that context. Null or
 *   undefined if the user has set DOCKER_HOST.
 * @returns null if an engine responds, or if DOCKER_HOST is unset
 */
export async function findDockerHostTrouble(
  env: EnvironmentVariables,
  context?: string | null,
): Promise<EngineTrouble | null> {
  const addressText = env['DOCKER_HOST'];
  if (addressText === undefined || addressText.trim() === '') return null;

  const addressSource = context ? `the engine of the Docker context ${context}` : 'DOCKER_HOST';
  const addressOrTrouble = parseAddress(addressText, addressSource);
  if ('description' in addressOrTrouble) return addressOrTrouble;

  const { displayText } = addressOrTrouble;
  const problem = await findConnectionProblem(addressOrTrouble, env);
  if (problem === null) return null;

  // A user with the default context has not selected anything, so the message does not mention contexts.
  if (context === 'default') {
    return {
      description: `no Docker engine at ${displayText}: ${problem.reason}`,
      remedy: problem.remedy ?? INSTALL_REMEDY,
    };
  }

  const remedy = context ? CONTEXT_REMEDY : (problem.remedy ?? DOCKER_HOST_REMEDY);
  return { description: `${addressSource} is ${displayText}: ${problem.reason}`, remedy };
}

/** Explains why testcontainers has found no engine at its default sockets, which it uses if DOCKER_HOST is unset. */
export async function diagnoseDefaultSockets(env: EnvironmentVariables): Promise<EngineTrouble> {
  const defaultSockets = listDefaultSockets(env);
  const socketPath = defaultSockets.find((socket) => existsSync(socket));
  if (socketPath === undefined) {
    return {
      description: `no Docker engine: there is no socket at ${defaultSockets[0] ?? 'the usual places'}`,
      remedy: INSTALL_REMEDY,
    };
  }

  const problem = await findConnectionProblem({ options: { socketPath }, displayText: socketPath }, env);
  const fallbackReason = `the engine at ${socketPath} responds, but testcontainers cannot use it`;
  const reason = problem?.reason ?? `${fallbackReason} (set DEBUG=testcontainers* to see why)`;
  return {
    description: `no Docker engine: ${reason}`,
    remedy: problem?.remedy ?? 'start Docker (systemctl start docker)',
  };
}

/**
 * Parses the address of an engine, or returns what is wrong with the address.
 *
 * @param source Describes for messages where the address came from.
 */
function parseAddress(address: string, source: string): EngineAddress | EngineTrouble {
  const mayContainPassword = address.includes('@');
  const displayText = mayContainPassword
    ? 'an address with credentials (not shown)'
    : JSON.stringify(address.slice(0, MAX_DISPLAYED_ADDRESS_LENGTH));

  const url = URL.parse(address);
  const startsWithScheme = /^\w+:\/\//.test(address);
  if (url === null || !startsWithScheme) {
    return {
      description: `${source} is ${displayText}, which is not an address ${ADDRESS_EXAMPLES}`,
      remedy: DOCKER_HOST_REMEDY,
    };
  }

  switch (url.protocol) {
    case 'unix:':
    case 'npipe:': {
      // A path needs at least one character after its leading slash.
      if (url.pathname.length < 2)
        return {
          description: `${source} is ${displayText}, which has no socket path`,
          remedy: DOCKER_HOST_REMEDY,
        };

      // The URL parser percent-encodes special characters, and testcontainers would look for the encoded path.
      const wasPathEncoded = !address.endsWith(url.pathname) && url.pathname.includes('%');
      if (wasPathEncoded) {
        return {
          description: `${source} is ${displayText}, and the lab cannot use a path with spaces or special characters`,
          remedy:
            'create a symbolic link to that socket at a path without such characters, and set DOCKER_HOST to ' +
            'the link',
        };
      }

      return { options: { socketPath: url.pathname }, displayText };
    }
    case 'tcp:':
    case 'http:':
    case 'https:': {
      if (url.hostname === '')
        return {
          description: `${source} is ${displayText}, which has no host name`,
          remedy: DOCKER_HOST_REMEDY,
        };

      // A URL has brackets around an IPv6 address, which the HTTP client does not accept.
      const host = url.hostname.replace(/^\[|\]$/g, '');
      const port = url.port.length > 0 ? url.port : DEFAULT_ENGINE_PORT;
      return { options: { host, port }, displayText };
    }
    default:
      return {
        description: `${source} is ${displayText}, and the lab cannot connect to an engine over ${url.protocol}//`,
        remedy: `use an address ${ADDRESS_EXAMPLES}`,
      };
  }
}

/**
 * Pings the address, and explains a failure. Returns null if an engine responds. Also returns null if some server
 * responds and the user has configured TLS, because this check cannot tell more in that case.
 */
async function findConnectionProblem(
  address: EngineAddress,
  env: EnvironmentVariables,
): Promise<ConnectionProblem | null> {
  const outcome = await pingEngine(address.options);
  if (outcome === 'OK') return null;

  const { socketPath, host, port } = address.options;
  switch (outcome) {
    case 'ENOENT':
      return { reason: 'that socket does not exist' };
    case 'EACCES':
    case 'EPERM': {
      const userId = process.getuid?.() ?? '';
      const group = readOwningGroupName(socketPath);
      return {
        reason: `user ${userId} has no permission to use ${socketPath ?? address.displayText}`,
        remedy: `join the group that owns the socket (sudo usermod -aG ${group} $USER, then log in again)`,
      };
    }
    case 'ECONNREFUSED':
      if (socketPath === undefined) return { reason: `nothing is listening at ${host}:${port}` };
      if (!isSocket(socketPath)) return { reason: `${socketPath} is not a socket` };
      return {
        reason: `nothing is listening at ${socketPath}`,
        remedy: 'start the engine (systemctl start docker)',
      };
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return { reason: `the name ${host} does not resolve` };
    case 'timeout':
      return { reason: `no response within ${PING_TIMEOUT_MS / 1000} s` };
    default: {
      // The ping uses plain HTTP. If the user has configured TLS, testcontainers must do the check, because it has the
      // certificates. `displayText` is the address in quotation marks, hence the `"` before `https:`.
      const isTlsConfigured = env['DOCKER_TLS_VERIFY'] === '1' || address.displayText.startsWith('"https:');
      if (isTlsConfigured) return null;

      // An engine that requires TLS responds to plain HTTP with the status 400.
      if (outcome === '400') {
        return {
          reason: 'the server at that address requires TLS',
          remedy: 'set DOCKER_TLS_VERIFY=1 and DOCKER_CERT_PATH',
        };
      }
      return { reason: `the server at that address is not a Docker engine (${outcome})` };
    }
  }
}

/**
 * Sends the Docker API's ping request over plain HTTP.
 *
 * @returns 'OK' if an engine responds. Otherwise the result is the HTTP status as a string, 'timeout', or the operating
 *   system's error code.
 */
function pingEngine(options: ConnectionOptions): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  const pingRequest = request({ ...options, path: '/_ping', agent: false });
  const timeoutTimer = setTimeout(() => {
    resolve('timeout');
    pingRequest.destroy();
  }, PING_TIMEOUT_MS);

  pingRequest.once('response', (response) => {
    response.resume();
    const isEngine = response.statusCode === 200 && response.headers['api-version'] !== undefined;
    resolve(isEngine ? 'OK' : String(response.statusCode));
  });
  pingRequest.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  pingRequest.end();

  return promise.finally(() => {
    clearTimeout(timeoutTimer);
    pingRequest.destroy();
  });
}

/** Lists the socket paths that testcontainers tries if DOCKER_HOST is unset. */
function listDefaultSockets(env: EnvironmentVariables): readonly string[] {
  const sockets = ['/var/run/docker.sock'];

  const runtimeDirectory = env['XDG_RUNTIME_DIR'];
  if (runtimeDirectory !== undefined) sockets.push(path.join(runtimeDirectory, 'docker.sock'));

  const userId = process.getuid?.() ?? 0;
  sockets.push(
    path.join(homedir(), '.docker', 'run', 'docker.sock'),
    path.join(homedir(), '.docker', 'desktop', 'docker.sock'),
    `/run/user/${userId}/docker.sock`,
  );
  return sockets;
}

function isSocket(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.isSocket() ?? false;
}

/** Returns the name of the group that owns the socket. If the group cannot be found, the usual name is returned. */
function readOwningGroupName(socketPath: string | undefined): string {
  const socketGroupId = statSync(socketPath ?? '', { throwIfNoEntry: false })?.gid;
  const groupLines = existsSync('/etc/group') ? readFileSync('/etc/group', 'utf8').split('\n') : [];

  for (const line of groupLines) {
    // Each line has the form name:password:id:members.
    const [groupName, , groupId] = line.split(':');
    if (groupName !== undefined && groupId === String(socketGroupId)) return groupName;
  }
  return 'docker';
}
