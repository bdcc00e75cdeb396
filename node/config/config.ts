/**
 * Reads the settings of a node from the environment and the `.env` file, validates them, and returns one frozen
 * `Config` (see "Contract: environment" in docs/DESIGN.md). Values in the `.env` file override the variables of the
 * process. All problems are reported together, and no message contains a secret.
 *
 * This folder holds everything about settings. Read variables.ts next, which defines each setting, and then values.ts,
 * which has their parsers. secrets.ts, tls.ts, token-file.ts and proxies.ts read the settings that need more than a
 * parser, and cross-checks.ts finds mistakes that involve several settings.
 */
import { hostname } from 'node:os';
import * as z from 'zod';
import { parseEnvFile, type EnvFileFinding } from './env-file.ts';
import {
  checkStateLimit,
  checkNames,
  reportSettingsThatNeedToken,
  checkQuotes,
  checkPaths,
  checkHeartbeat,
  checkStateDirectories,
  describeInjectedVariables,
  redactVariableName,
  removeJoinedSettings,
} from './cross-checks.ts';
import { removeInjectedVariables } from './injected-variables.ts';
import { OWNER_ONLY_EXPOSURE, type FileExposure, type ConfigFileSystem } from './exposure.ts';
import { readProxies, type HttpPeerSettings } from './proxies.ts';
import { normalizeProxyVariables } from '../system/network/proxy-variables.ts';
import {
  deriveClusterKey,
  checkPermissions,
  isSecret,
  readSecret,
  SECRET_NAMES,
  type Secret,
  type SecretContext,
  type SecretName,
} from './secrets.ts';
import { checkTestSettings, type TestConfig } from './test-settings.ts';
import { readTls, type CertificateValidity, type TlsFiles } from './tls.ts';
import { readTokens } from './token-file.ts';
import { redactValue, type ProblemReporter } from './values.ts';
import type { Env } from '../system/env.ts';
import { ALL_VARIABLE_NAMES, VariablesSchema } from './variables.ts';
import { getErrorCode, ConfigError, type ConfigProblem } from '../errors.ts';
import type { ApiTokens } from '../http/auth/tokens.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { Proxies } from '../system/network/socket-pool.ts';

/** The validated settings of a node, frozen. It holds secrets, so never log it. */
export interface Config {
  readonly nodeName: string;
  readonly http: {
    readonly host: string;
    readonly port: number;
    /** The base URL at which other members reach this node, or null if they can use the host and the port. */
    readonly advertisedUrl: string | null;
    /** The host names that clients may use in the `Host` header. IP addresses and private names are always allowed. */
    readonly names: readonly string[];
    /** The maximum number of clients of `/api/lattice/watch`. */
    readonly maxWatchers: number;
    /** The maximum number of clients of `/api/lattice/events`. */
    readonly maxEventStreams: number;
  };
  readonly p2p: {
    readonly enabled: boolean;
    /** The addresses on which the node listens, in libp2p's format (multiaddrs). */
    readonly listen: readonly string[];
    /** The multiaddrs at which other members reach this node. If the list is empty, they use those in `listen`. */
    readonly advertise: readonly string[];
    /** The name of the gossip topic on which the members publish their records. */
    readonly topic: string;
    /** The multiaddrs of other members, which the node dials first. */
    readonly bootstrap: readonly string[];
    readonly startTimeoutMs: number;
  };
  /** The base URLs of other members, without a trailing slash. */
  readonly latticeNodes: readonly string[];
  /** Whether other sites cannot connect to this node. */
  readonly isDialOutOnly: boolean;
  /** A DNS name that resolves to the addresses of the members, or null if DNS discovery is off. */
  readonly discoveryDns: string | null;
  readonly stateDir: string;
  /**
   * A directory that several replicas share. Each replica locks one subdirectory (a *slot*), and uses it instead of
   * `stateDir`. Null means that the node uses `stateDir`.
   */
  readonly stateSlots: string | null;
  /** The file that holds the cluster key, or null if the key is in a variable. */
  readonly clusterKeyFile: string | null;
  /** The memory that the records may take. If it is null, the limit is derived from the available memory. */
  readonly maxStateBytes: number | null;
  /** The disk space that the records may take. If it is null, only the size of the disk limits them. */
  readonly maxStoreBytes: number | null;
  /** The memory that the process may take, in bytes. If it is null, the limit of the machine or container applies. */
  readonly maxMemoryBytes: number | null;
  /** The 32-byte secret that all members share. The encryption keys of both transports are derived from it. */
  readonly clusterKey: Uint8Array;
  /** A second key that members may use while the cluster key is being rotated, or null if there is none. */
  readonly acceptedKey: Uint8Array | null;
  readonly clusterName: string | null;
  /** Access control for the HTTP API. */
  readonly api: {
    /** The token that allows everything, or null if there is none. */
    readonly token: string | null;
    /** The file that holds `token`. It is null if the token is in a variable, or if there is no token. */
    readonly tokenFile: string | null;
    /** The tokens with individual rights, or null if there is no `tokensFile`. */
    readonly tokens: ApiTokens | null;
    readonly tokensFile: string | null;
    /** If true and no token is configured, every client may read and write. Otherwise the node creates a token. */
    readonly insecure: boolean;
    /** True if reading data requires a token. */
    readonly closedReads: boolean;
    /** True if the status pages require a token. */
    readonly closedStatus: boolean;
    /** True if `/metrics` requires a token. */
    readonly closedMetrics: boolean;
  };
  readonly tls: TlsFiles;
  /** The period of validity of each certificate in `tls`. */
  readonly certificates: readonly CertificateValidity[];
  readonly heartbeatIntervalMs: number;
  /** A P2P connection that is silent for this long counts as dead. */
  readonly suspicionMs: number;
  readonly httpPollIntervalMs: number;
  /** A member that is silent for longer than this no longer counts towards the quorums for writes. */
  readonly memberAbsenceMs: number;
  /** The public key of the operator, who alone admits members. If it is null, the members admit each other. */
  readonly operator: NodeId | null;
  /** The maximum number of members, including this node. */
  readonly maxMembers: number;
  /** In a cluster with up to this many members, every member connects to every other member. */
  readonly maxFullMeshMembers: number;
  /** The site or rack of this node, or null if none is configured. */
  readonly zone: string | null;
  /** The proxies through which the node reaches other members over HTTP. */
  readonly proxies: Proxies;
  readonly log: {
    readonly level: 'error' | 'warn' | 'info' | 'debug';
    readonly format: 'pretty' | 'json';
    readonly file: string | null;
    /** The log file is rotated at this size. 0 turns rotation off. */
    readonly maxFileBytes: number;
  };
  readonly traces: {
    /** The URL of the OpenTelemetry collector, or null if tracing is off. */
    readonly url: string | null;
    /** The percentage of writes that are traced. */
    readonly percent: number;
  };
  /** The settings that are meant only for tests. */
  readonly test: TestConfig;
  /** The path of the `.env` file that was read, for the start-up log, or null if there was no such file. */
  readonly envFile: string | null;
  /** Warnings about values that were accepted but may be mistakes, for the start-up log. */
  readonly warnings: readonly ConfigProblem[];
}

/** The result of reading the settings. Unlike a `Config`, this result exists even if some settings are invalid. */
export interface ConfigInspection {
  /** The configuration, or null if there are problems. */
  readonly config: Config | null;
  /** The mistakes that keep a node from starting. */
  readonly problems: readonly ConfigProblem[];
  readonly warnings: readonly ConfigProblem[];
  /** The source and the length of each secret that is set. */
  readonly secrets: ReadonlyMap<SecretName, SecretSummary>;
  /** Every valid setting except the secrets. */
  readonly settings: readonly Setting[];
  readonly clusterKeyFile: string | null;
  readonly apiTokensFile: string | null;
  /** The token with which commands authenticate to a node, or null if it is unset or invalid. */
  readonly apiToken: string | null;
  /** The valid proxy settings, which commands use too. */
  readonly proxies: Proxies;
}

/** What may be shown of a secret. `aethel config check --json` prints this object as it is. */
interface SecretSummary {
  /** The name of the variable that provided the secret. */
  readonly source: string;
  /** The length of the secret. */
  readonly bytes: number;
}

interface Setting {
  readonly name: string;
  /** The parsed value, or null if the setting is unset and has no default. */
  readonly value: string | number | boolean | null | readonly string[];
  /** Where the value comes from: `default`, `environment`, or a file and a line number. */
  readonly from: string;
}

/** The content of the `.env` file, and what is wrong with it. */
interface LoadedEnvFile {
  /** The path of the file, or null if no file was read. */
  readonly path: string | null;
  /** What other users of the machine can do with the file. */
  readonly exposure: FileExposure;
  readonly variables: Env;
  /** The number of the line that sets each variable. */
  readonly lineNumbers: ReadonlyMap<string, number>;
  readonly problems: readonly ConfigProblem[];
  readonly warnings: readonly ConfigProblem[];
}

/** The value of each secret, or null where it is unset or invalid. */
type SecretsByName = Readonly<Record<SecretName, Secret | null>>;

/** The values of all variables after parsing, with the defaults applied. */
type ParsedVariables = z.infer<typeof VariablesSchema>;

export const DEFAULT_ENV_FILE = '.env';

const NO_ENV_FILE: LoadedEnvFile = {
  path: null,
  exposure: OWNER_ONLY_EXPOSURE,
  variables: {},
  lineNumbers: new Map(),
  problems: [],
  warnings: [],
};

const VISIBLE_ASCII_PATTERN = /^[\x21-\x7e]+$/;

/**
 * Reads and validates the settings of a node.
 *
 * @param processEnv The environment of the process.
 * @throws ConfigError with all problems, if there are any.
 */
export function loadConfig(processEnv: Env, files: ConfigFileSystem): Config {
  const { config, problems } = inspectConfig(processEnv, files);
  if (config === null) throw new ConfigError(problems);
  return config;
}

/** Reads the settings like `loadConfig`, but returns the problems and the valid settings instead of throwing. */
export function inspectConfig(processEnv: Env, files: ConfigFileSystem): ConfigInspection {
  const problems: ConfigProblem[] = [];
  const warnings: ConfigProblem[] = [];

  // Merge the environment with the `.env` file.
  const envFile = loadEnvFile(processEnv, files, (name, problem) => problems.push({ name, problem }));
  problems.push(...envFile.problems);
  warnings.push(...envFile.warnings);
  const reportProblem = createReporter(problems, envFile);
  const reportWarning = createReporter(warnings, envFile);
  const envWithBlanks = mergeVariables(processEnv, envFile, reportProblem, reportWarning);
  const env = removeBlankVariables(envWithBlanks);

  // Parse the settings that are not secret.
  const variables = parseVariables(env, reportProblem, reportWarning);
  const proxies = readProxies(env, getHttpPeerSettings(env), reportProblem, reportWarning);

  // Read the secrets. A blank secret must be reported as a mistake, so this step uses `envWithBlanks`.
  const secretContext = { env: envWithBlanks, files, reportProblem, reportWarning };
  checkEnvFilePermissions(envFile, secretContext);
  const clusterKey = readSecret('AETHEL_CLUSTER_KEY', secretContext);
  const acceptedKeySetting = readSecret('AETHEL_CLUSTER_KEY_ACCEPTED', secretContext);
  const acceptedKey = chooseAcceptedKey(clusterKey, acceptedKeySetting, secretContext);
  const tokenSecret = readSecret('AETHEL_API_TOKEN', secretContext);
  if (clusterKey === null) reportMissingClusterKey(problems, reportProblem);

  // Read the access control and the certificates of the HTTP API.
  const apiToken = tokenSecret === null ? null : decodeSecret(tokenSecret);
  const apiTokensFile = env['AETHEL_API_TOKENS_FILE']?.trim() ?? null;
  const apiTokens = apiTokensFile === null ? null : readTokens(apiTokensFile, secretContext, files);
  const hasNoToken =
    tokenSecret === null && apiTokensFile === null && variables?.AETHEL_API_INSECURE === true;
  if (hasNoToken) reportSettingsThatNeedToken(env, reportProblem);
  if (tokenSecret !== null) checkTokenCharacters(tokenSecret, reportProblem);
  const { certificates, ...tls } = readTls(secretContext);

  // Collect what is known even if there are problems.
  const secrets = summarizeSecrets({
    AETHEL_CLUSTER_KEY: clusterKey,
    AETHEL_CLUSTER_KEY_ACCEPTED: acceptedKeySetting,
    AETHEL_API_TOKEN: tokenSecret,
  });
  const settings = removeRefusedFileSettings(listSettings(env, proxies, envFile), problems);
  const clusterKeyFile = env['AETHEL_CLUSTER_KEY_FILE'] ?? null;
  const findings = {
    problems,
    warnings,
    secrets,
    settings,
    clusterKeyFile,
    apiTokensFile,
    apiToken,
    proxies,
  };
  if (problems.length > 0 || variables === null || clusterKey === null) return { config: null, ...findings };

  const config = toConfig(variables, {
    proxies,
    clusterKey: deriveClusterKey(clusterKey),
    clusterKeyFile,
    acceptedKey: acceptedKey === null ? null : deriveClusterKey(acceptedKey),
    apiCredentials: {
      token: apiToken,
      tokenFile: env['AETHEL_API_TOKEN_FILE'] ?? null,
      tokens: apiTokens,
      tokensFile: apiTokensFile,
    },
    tls,
    certificates,
    envFile: envFile.path,
    warnings,
  });
  return { config: freezeDeeply(config), ...findings };
}

/** Reads the `.env` file. The default file may be missing, but a file that AETHEL_ENV_FILE names must exist. */
function loadEnvFile(
  processEnv: Env,
  files: ConfigFileSystem,
  reportProblem: ProblemReporter,
): LoadedEnvFile {
  const configuredPath = processEnv['AETHEL_ENV_FILE']?.trim() ?? '';
  const isDefaultFile = configuredPath === '';
  const path = isDefaultFile ? DEFAULT_ENV_FILE : configuredPath;

  let bytes: Uint8Array;
  let exposure: FileExposure;
  try {
    bytes = files.read(path);
    exposure = files.getExposure(path);
  } catch (error) {
    const isDefaultFileMissing = isDefaultFile && getErrorCode(error) === 'ENOENT';
    if (!isDefaultFileMissing)
      reportProblem(
        'AETHEL_ENV_FILE',
        `${redactValue(path)} cannot be read (${getErrorCode(error)}); check the path and permissions of the file`,
      );
    return NO_ENV_FILE;
  }

  const content = parseEnvFile(bytes, { knownNames: ALL_VARIABLE_NAMES, isSecret });
  const displayPath = redactValue(path);
  const toProblem = (finding: EnvFileFinding): ConfigProblem => ({
    name: finding.name === null ? displayPath : redactVariableName(finding.name),
    problem: finding.text,
    at: { file: displayPath, line: finding.line },
  });
  return {
    path,
    exposure,
    variables: content.variables,
    lineNumbers: content.lineNumbers,
    problems: content.problems.map(toProblem),
    warnings: content.warnings.map(toProblem),
  };
}

/** Creates a function that adds a finding to the list, with the line number if the `.env` file has the setting. */
function createReporter(findings: ConfigProblem[], envFile: LoadedEnvFile): ProblemReporter {
  return (name, problem) => {
    const line = envFile.lineNumbers.get(name);
    if (line === undefined || envFile.path === null) findings.push({ name, problem });
    else findings.push({ name, problem, at: { file: envFile.path, line } });
  };
}

/** Combines the variables of the process with those of the `.env` file, which take precedence. */
function mergeVariables(
  processEnv: Env,
  envFile: LoadedEnvFile,
  reportProblem: ProblemReporter,
  reportWarning: ProblemReporter,
): Env {
  // Kubernetes and Docker inject variables that describe other services, and their names may look like settings.
  const filteredEnv = removeInjectedVariables(processEnv);
  const [firstInjectedName] = filteredEnv.injectedNames;
  if (firstInjectedName !== undefined)
    reportWarning(firstInjectedName, describeInjectedVariables(filteredEnv.injectedNames));

  const mergedEnv = {
    ...normalizeProxyVariables(filteredEnv.env),
    ...normalizeProxyVariables(envFile.variables),
  };
  // If a line break is missing, one value contains the next setting. That setting is reported and cut off.
  return removeJoinedSettings(mergedEnv, reportProblem);
}

/** A blank variable counts as unset, because a compose file passes an empty value for `${NAME:-}`. */
function removeBlankVariables(env: Env): Env {
  const entries = Object.entries(env).filter(([, value]) => value !== undefined && value.trim() !== '');
  return Object.fromEntries(entries);
}

/** Parses the variables that variables.ts defines, and reports their mistakes. Returns null if a value is invalid. */
function parseVariables(
  env: Env,
  reportProblem: ProblemReporter,
  reportWarning: ProblemReporter,
): ParsedVariables | null {
  checkNames(env, reportProblem);
  checkQuotes(env, reportProblem);
  checkPaths(env, reportProblem);

  const result = VariablesSchema.safeParse(env);
  for (const issue of result.error?.issues ?? []) reportProblem(String(issue.path[0]), issue.message);
  checkHeartbeat(env, reportProblem);
  checkStateDirectories(env, reportProblem);
  if (!result.success) return null;

  checkStateLimit(result.data, reportWarning);
  checkTestSettings(toTestConfig(result.data), env, reportProblem, reportWarning);
  return result.data;
}

/** Parses only the settings for HTTP peers, so that the proxies can be checked even if other settings are invalid. */
function getHttpPeerSettings(env: Env): HttpPeerSettings {
  const parsedUrls = VariablesSchema.shape.AETHEL_LATTICE_NODES.safeParse(env['AETHEL_LATTICE_NODES']);
  return { latticeNodes: parsedUrls.data ?? [], isDiscovering: env['AETHEL_DISCOVERY_DNS'] !== undefined };
}

/** Checks who can access the `.env` file, if the file contains a secret. */
function checkEnvFilePermissions(envFile: LoadedEnvFile, context: SecretContext): void {
  const secretName = SECRET_NAMES.find((name) => name in envFile.variables);
  if (secretName !== undefined) checkPermissions(secretName, envFile.path ?? '', envFile.exposure, context);
}

/**
 * Returns the second key that members may use during a key rotation, or null if there is none. That key is either the
 * second line of the cluster key's file, or the value of AETHEL_CLUSTER_KEY_ACCEPTED. Having both is a problem.
 */
function chooseAcceptedKey(
  clusterKey: Secret | null,
  acceptedKeySetting: Secret | null,
  context: SecretContext,
): Pick<Secret, 'bytes'> | null {
  const secondKeyInFile = clusterKey?.acceptedKey ?? null;
  if (secondKeyInFile !== null) {
    if (acceptedKeySetting !== null)
      context.reportProblem(
        acceptedKeySetting.source,
        'is set, but the file in AETHEL_CLUSTER_KEY_FILE has two keys already; unset this variable',
      );
    return { bytes: secondKeyInFile };
  }

  if (clusterKey !== null && acceptedKeySetting !== null && isSameKey(clusterKey, acceptedKeySetting))
    context.reportWarning(
      acceptedKeySetting.source,
      'is the same as the cluster key, so it has no effect; set it to ' +
        'the other key of the key change, or unset it',
    );
  return acceptedKeySetting;
}

function isSameKey(first: Secret, second: Secret): boolean {
  return Buffer.compare(deriveClusterKey(first), deriveClusterKey(second)) === 0;
}

/** Reports that the cluster key is missing, unless an earlier problem already explains why there is no valid key. */
function reportMissingClusterKey(problems: readonly ConfigProblem[], reportProblem: ProblemReporter): void {
  const isAlreadyExplained = problems.some(({ name }) => /^AETHEL_CLUSTER_KEY(_FILE)?$/.test(name));
  if (isAlreadyExplained) return;
  reportProblem(
    'AETHEL_CLUSTER_KEY',
    'is required (or AETHEL_CLUSTER_KEY_FILE): use the same key on all nodes. For a ' +
      'new cluster, generate a key with `openssl rand -hex 32`',
  );
}

/** Reports a token that cannot be sent in an HTTP header. That includes a token from a binary file. */
function checkTokenCharacters(token: Secret, reportProblem: ProblemReporter): void {
  if (VISIBLE_ASCII_PATTERN.test(decodeSecret(token))) return;
  reportProblem(token.source, 'must be visible ASCII without spaces, because it is sent in an HTTP header');
}

function decodeSecret(secret: Secret): string {
  return Buffer.from(secret.bytes).toString('utf8');
}

function summarizeSecrets(secrets: SecretsByName): ReadonlyMap<SecretName, SecretSummary> {
  const summaries = new Map<SecretName, SecretSummary>();
  for (const name of SECRET_NAMES) {
    const secret = secrets[name];
    if (secret !== null) summaries.set(name, { source: secret.source, bytes: secret.bytes.length });
  }
  return summaries;
}

/** Lists the value and the origin of every valid setting that is not a secret. */
function listSettings(env: Env, proxies: Proxies, envFile: LoadedEnvFile): readonly Setting[] {
  const settings: Setting[] = [];
  const addSetting = (name: string, value: Setting['value']): void => {
    settings.push({ name, value, from: describeOrigin(name, env, envFile) });
  };

  for (const [name, schema] of Object.entries(VariablesSchema.shape)) {
    const result = schema.safeParse(env[name]);
    if (!result.success) continue;

    // The default of the node's name is not part of its schema.
    if (name === 'AETHEL_NODE_NAME') addSetting(name, result.data ?? hostname());
    else addSetting(name, result.data ?? null);
  }

  // The URL of a proxy may contain a password.
  addSetting('HTTP_PROXY', proxies.http === null ? null : redactValue(proxies.http));
  addSetting('HTTPS_PROXY', proxies.https === null ? null : redactValue(proxies.https));
  addSetting('NO_PROXY', proxies.exempt);
  return settings;
}

function describeOrigin(name: string, env: Env, envFile: LoadedEnvFile): string {
  const line = envFile.lineNumbers.get(name);
  if (line !== undefined) return `${envFile.path}, line ${line}`;
  return env[name] === undefined ? 'default' : 'environment';
}

/** Hides each `_FILE` setting that has a problem. The user may have put the secret itself there instead of a path. */
function removeRefusedFileSettings(
  settings: readonly Setting[],
  problems: readonly ConfigProblem[],
): readonly Setting[] {
  const refusedNames = problems.map(({ name }) => name).filter((name) => name.endsWith('_FILE'));
  return settings.filter(({ name }) => !refusedNames.includes(name));
}

/** The parts of a `Config` that do not come from the parsed variables. */
interface AdditionalFields extends Pick<
  Config,
  | 'proxies'
  | 'clusterKey'
  | 'clusterKeyFile'
  | 'acceptedKey'
  | 'tls'
  | 'certificates'
  | 'envFile'
  | 'warnings'
> {
  readonly apiCredentials: Pick<Config['api'], 'token' | 'tokenFile' | 'tokens' | 'tokensFile'>;
}

function toConfig(variables: ParsedVariables, additionalFields: AdditionalFields): Config {
  const { apiCredentials, ...topLevelFields } = additionalFields;

  const hasTokensFile = apiCredentials.tokens !== null;
  const hasToken = apiCredentials.token !== null || hasTokensFile || !variables.AETHEL_API_INSECURE;
  const readAccess = variables.AETHEL_API_READS ?? (hasToken ? 'token' : 'open');
  // The status and the metrics reveal no data, so they are closed only if a setting restricts access.
  const statusAccess = variables.AETHEL_API_READS ?? (hasTokensFile ? 'token' : 'open');
  const metricsAccess = variables.AETHEL_API_METRICS ?? statusAccess;

  return {
    ...topLevelFields,
    nodeName: variables.AETHEL_NODE_NAME ?? hostname(),
    http: {
      host: variables.AETHEL_HTTP_HOST,
      port: variables.AETHEL_HTTP_PORT,
      advertisedUrl: variables.AETHEL_HTTP_ADVERTISE ?? null,
      names: variables.AETHEL_HTTP_NAMES.map((name) => name.toLowerCase()),
      maxWatchers: variables.AETHEL_WATCHERS_MAX,
      maxEventStreams: variables.AETHEL_EVENT_STREAMS_MAX,
    },
    p2p: {
      enabled: variables.AETHEL_P2P_ENABLED,
      listen: variables.AETHEL_P2P_LISTEN,
      advertise: variables.AETHEL_P2P_ADVERTISE,
      topic: variables.AETHEL_P2P_TOPIC,
      bootstrap: variables.AETHEL_P2P_BOOTSTRAP,
      startTimeoutMs: variables.AETHEL_P2P_START_TIMEOUT_MS,
    },
    clusterName: variables.AETHEL_CLUSTER_NAME ?? null,
    latticeNodes: variables.AETHEL_LATTICE_NODES,
    isDialOutOnly: variables.AETHEL_DIAL_OUT_ONLY,
    discoveryDns: variables.AETHEL_DISCOVERY_DNS ?? null,
    stateDir: variables.AETHEL_STATE_DIR,
    stateSlots: variables.AETHEL_STATE_SLOTS ?? null,
    maxStateBytes: variables.AETHEL_STATE_BYTES_MAX ?? null,
    maxStoreBytes: variables.AETHEL_STORE_BYTES_MAX ?? null,
    maxMemoryBytes: variables.AETHEL_MEMORY_MAX ?? null,
    api: {
      ...apiCredentials,
      insecure: variables.AETHEL_API_INSECURE,
      closedReads: readAccess === 'token',
      closedStatus: statusAccess === 'token',
      closedMetrics: metricsAccess === 'token',
    },
    heartbeatIntervalMs: variables.AETHEL_HEARTBEAT_INTERVAL_MS,
    suspicionMs: variables.AETHEL_SUSPICION_MS,
    httpPollIntervalMs: variables.AETHEL_HTTP_POLL_INTERVAL_MS,
    memberAbsenceMs: variables.AETHEL_MEMBER_ABSENCE_MS,
    operator: variables.AETHEL_OPERATOR_KEY ?? null,
    maxMembers: variables.AETHEL_MEMBERS_MAX,
    maxFullMeshMembers: variables.AETHEL_FULL_MESH_MAX,
    zone: variables.AETHEL_ZONE ?? null,
    log: {
      level: variables.AETHEL_LOG_LEVEL,
      format: variables.AETHEL_LOG_FORMAT,
      file: variables.AETHEL_LOG_FILE ?? null,
      maxFileBytes: variables.AETHEL_LOG_FILE_BYTES_MAX,
    },
    traces: { url: variables.AETHEL_TRACES_URL ?? null, percent: variables.AETHEL_TRACES_PERCENT },
    test: toTestConfig(variables),
  };
}

function toTestConfig(variables: ParsedVariables): TestConfig {
  return {
    limitsSeed: variables.AETHEL_TEST_LIMITS_SEED ?? null,
    failpoints: variables.AETHEL_TEST_FAILPOINTS,
  };
}

/** Freezes an object and all objects in it, except byte arrays, which JavaScript cannot freeze. */
function freezeDeeply<T extends object>(value: T): T {
  for (const child of Object.values(value)) {
    const canBeFrozen = typeof child === 'object' && child !== null && !ArrayBuffer.isView(child);
    if (canBeFrozen) freezeDeeply(child as object);
  }
  return Object.freeze(value);
}
