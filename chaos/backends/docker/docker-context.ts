/**
 * Makes testcontainers use the engine that the `docker` command uses. The command follows the current Docker context,
 * as Docker Desktop, Colima and rootless Docker set it. Testcontainers knows only DOCKER_HOST and some usual sockets.
 *
 * @see https://docs.docker.com/engine/manage-resources/contexts/
 * @see https://github.com/testcontainers/testcontainers-java/issues/5034
 */
import { execFile } from 'node:child_process';
import { homedir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { z } from 'zod';
import { BackendUnavailableError } from '../../core/cluster.ts';
import { jsonOrText } from '../../core/util/json.ts';

/** The variables that name an engine, for the `docker` command and for testcontainers alike. */
interface EngineVariables {
  readonly DOCKER_HOST: string;
  readonly DOCKER_TLS_VERIFY?: string;
  readonly DOCKER_CERT_PATH?: string;
}

export interface SelectedEngine {
  /** The name of the Docker context, or null if the user has set DOCKER_HOST. */
  readonly context: string | null;
  readonly variables: EngineVariables;
}

/** The output of `docker context inspect`, as far as the lab reads it. */
const ContextList = z.tuple([
  z.object({
    Name: z.string(),
    Endpoints: z.object({ docker: z.object({ Host: z.string() }) }),
    TLSMaterial: z.object({ docker: z.array(z.string()).optional() }).nullish(),
    Storage: z.object({ TLSPath: z.string() }),
  }),
]);

/** The command only reads files, so this limit matters only if a wrapper around it hangs. */
const INSPECT_TIMEOUT_MS = 20_000;

/**
 * Finds the engine that the user has selected. As in the `docker` command, DOCKER_HOST comes before any context.
 *
 * @returns null if DOCKER_HOST is unset, and there is no `docker` command that knows contexts
 * @throws BackendUnavailableError if the selected context does not exist
 */
export async function findSelectedEngine(env: NodeJS.ProcessEnv): Promise<SelectedEngine | null> {
  const address = env['DOCKER_HOST']?.trim() ?? '';
  if (address !== '')
    return { context: null, variables: { DOCKER_HOST: toUrlSafeAddress(address), ...getTlsVariables(env) } };

  const [context] = ContextList.safeParse(jsonOrText(await inspectCurrentContext(env))).data ?? [];
  if (context === undefined) return null;

  const hasCertificates = (context.TLSMaterial?.docker ?? []).length > 0;
  const tls = { DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: path.join(context.Storage.TLSPath, 'docker') };
  const variables = {
    DOCKER_HOST: toUrlSafeAddress(context.Endpoints.docker.Host),
    ...(hasCertificates && tls),
  };
  return { context: context.Name, variables };
}

/** The `docker` command takes any value for yes, and has a default for the directory. Testcontainers does neither. */
function getTlsVariables(env: NodeJS.ProcessEnv): Omit<EngineVariables, 'DOCKER_HOST'> {
  if (!env['DOCKER_TLS_VERIFY']) return {};
  const directory = env['DOCKER_CERT_PATH'] || env['DOCKER_CONFIG'] || path.join(homedir(), '.docker');
  return { DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: directory };
}

async function inspectCurrentContext(env: NodeJS.ProcessEnv): Promise<string> {
  try {
    const options = { env, timeout: INSPECT_TIMEOUT_MS };
    const { stdout } = await promisify(execFile)('docker', ['context', 'inspect'], options);
    return stdout;
  } catch (error) {
    const { stderr = '' } = error as { readonly stderr?: string };
    const missingContext = /context "[^"]*"(?=:? (context not found|does not exist))/.exec(stderr)?.[0];
    if (missingContext === undefined) return '';
    throw new BackendUnavailableError(
      `the Docker ${missingContext} does not exist`,
      'select another one with `docker context use`, or correct DOCKER_CONTEXT',
    );
  }
}

/**
 * Testcontainers parses an address as a URL, which removes the dot from a named pipe such as `//./pipe/docker_engine`.
 * Windows accepts backslashes in that path, and a URL keeps them.
 */
function toUrlSafeAddress(address: string): string {
  return address.replace(/^npipe:\/\/\/\/\.\/pipe\//, 'npipe:////.\\pipe\\');
}
