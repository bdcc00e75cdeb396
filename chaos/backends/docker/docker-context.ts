/**
 * Finds the Docker engine that the `docker` command uses, so that ./engine.ts can point testcontainers at the same
 * engine. The command follows the current Docker context, which Docker Desktop, Colima and rootless Docker set.
 * Testcontainers ignores contexts, and knows only DOCKER_HOST and some common socket paths.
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
import { parseJsonOrKeepText } from '../../core/util/json.ts';

/** The environment variables that select an engine. Both the `docker` command and testcontainers read them. */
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

/** The fields that the lab reads from the output of `docker context inspect`, which is a list with one context. */
const ContextList = z.tuple([
  z.object({
    Name: z.string(),
    Endpoints: z.object({ docker: z.object({ Host: z.string() }) }),
    TLSMaterial: z.object({ docker: z.array(z.string()).optional() }).nullish(),
    Storage: z.object({ TLSPath: z.string() }),
  }),
]);

/** `docker context inspect` only reads files, so this timeout matters only if a wrapper around `docker` hangs. */
const INSPECT_TIMEOUT_MS = 20_000;

/** Extracts `context "name"` from the error that `docker` prints if the selected context does not exist. */
const MISSING_CONTEXT_PATTERN = /context "[^"]*"(?=:? (context not found|does not exist))/;

const execFileAsync = promisify(execFile);

/**
 * Finds the engine that the user has selected. As in the `docker` command, DOCKER_HOST takes precedence over contexts.
 *
 * @returns null if DOCKER_HOST is unset, and the `docker` command is missing or does not support contexts
 * @throws BackendUnavailableError if the selected context does not exist
 */
export async function findSelectedEngine(env: NodeJS.ProcessEnv): Promise<SelectedEngine | null> {
  const address = env['DOCKER_HOST']?.trim() ?? '';
  if (address !== '') {
    const variables = { DOCKER_HOST: toUrlSafeAddress(address), ...getTlsVariables(env) };
    return { context: null, variables };
  }

  const inspectOutput = await inspectCurrentContext(env);
  const parseResult = ContextList.safeParse(parseJsonOrKeepText(inspectOutput));
  if (!parseResult.success) return null;

  const [context] = parseResult.data;
  const hostVariables = { DOCKER_HOST: toUrlSafeAddress(context.Endpoints.docker.Host) };
  const certificateFiles = context.TLSMaterial?.docker ?? [];
  if (certificateFiles.length === 0) return { context: context.Name, variables: hostVariables };

  const certificateDirectory = path.join(context.Storage.TLSPath, 'docker');
  return {
    context: context.Name,
    variables: { ...hostVariables, DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: certificateDirectory },
  };
}

/**
 * Translates the user's TLS variables for testcontainers. The `docker` command enables TLS for any non-empty value of
 * DOCKER_TLS_VERIFY, and has a default certificate directory. Testcontainers needs the value 1 and an explicit
 * directory.
 */
function getTlsVariables(env: NodeJS.ProcessEnv): Omit<EngineVariables, 'DOCKER_HOST'> {
  if (!env['DOCKER_TLS_VERIFY']) return {};

  const configuredDirectory = [env['DOCKER_CERT_PATH'], env['DOCKER_CONFIG']].find(isNonEmpty);
  const certificateDirectory = configuredDirectory ?? path.join(homedir(), '.docker');
  return { DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: certificateDirectory };
}

function isNonEmpty(value: string | undefined): boolean {
  return value !== undefined && value.length > 0;
}

/**
 * Returns the output of `docker context inspect`.
 *
 * @returns an empty string if the command fails for any reason other than a missing context
 * @throws BackendUnavailableError if the selected context does not exist
 */
async function inspectCurrentContext(env: NodeJS.ProcessEnv): Promise<string> {
  try {
    const options = { env, timeout: INSPECT_TIMEOUT_MS };
    const { stdout } = await execFileAsync('docker', ['context', 'inspect'], options);
    return stdout;
  } catch (error) {
    const { stderr = '' } = error as { readonly stderr?: string };
    const missingContext = MISSING_CONTEXT_PATTERN.exec(stderr)?.[0];
    if (missingContext === undefined) return '';

    throw new BackendUnavailableError(
      `the Docker ${missingContext} does not exist`,
      'select another context with `docker context use`, or correct DOCKER_CONTEXT',
    );
  }
}

/**
 * Rewrites the address of a Windows named pipe with backslashes. Testcontainers parses the address as a URL, which
 * would remove the dot from `//./pipe/docker_engine`. Windows also accepts backslashes in that path, and the URL parser
 * leaves that form unchanged.
 */
function toUrlSafeAddress(address: string): string {
  return address.replace(/^npipe:\/\/\/\/\.\/pipe\//, 'npipe:////.\\pipe\\');
}
