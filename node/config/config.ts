/**
 * Reads the environment into one frozen Config (DESIGN, "Contract: environment"). The `.env` file is read here, at the
 * start, and overrides the variables of the process. All problems are reported together, and messages never contain
 * secrets.
 */
import { hostname } from 'node:os';
import * as z from 'zod';
import { readEnvFile, type EnvFileFinding } from './env-file.ts';
import {
  checkStateLimit,
  checkNames,
  checkTokenIsSet,
  checkQuotes,
  checkHeartbeat,
  checkStateDirectories,
  describeInjected,
  shownName,
  withoutJoinedSettings,
} from './cross-checks.ts';
import { withoutInjected } from './injected.ts';
import { CLOSED, type Exposure, type Files } from './exposure.ts';
import { readProxies, withProxies, type Proxies } from './proxies.ts';
import {
  clusterKeyOf,
  checkPermissions,
  isSecret,
  readSecret,
  SECRETS,
  type Secret,
  type SecretName,
} from './secrets.ts';
import { checkTestSettings, type TestConfig } from './test-settings.ts';
import { readTls, type Validity, type TlsFiles } from './tls.ts';
import { readTokens } from './token-file.ts';
import { clip, type Complain, type Env } from './values.ts';
import { READ, Variables } from './variables.ts';
import { codeOf, ConfigError, type ConfigProblem } from '../errors.ts';
import type { ApiTokens } from '../http/auth/tokens.ts';
import type { NodeId } from '../protocol/ids.ts';

/** The validated settings of a node, frozen. It holds secrets, so never log it. */
export interface Config {
  readonly nodeName: string;
  /** `names`: host names under which clients reach the API, besides addresses and private names */
  readonly http: {
    readonly host: string;
    readonly port: number;
    readonly names: readonly string[];
    readonly watchersMax: number;
    readonly eventStreamsMax: number;
  };
  readonly p2p: {
    readonly enabled: boolean;
    readonly listen: readonly string[];
    readonly topic: string;
    readonly bootstrap: readonly string[];
    readonly startTimeoutMs: number;
  };
  /** base URLs of HTTP peers, without trailing slash */
  readonly latticeNodes: readonly string[];
  readonly discoveryDns: string | null;
  readonly stateDir: string;
  /** a directory of slots, of which the node takes one as its state directory */
  readonly stateSlots: string | null;
  /** the file with the cluster's key; null: the key is in the environment */
  readonly clusterKeyFile: string | null;
  /** memory that the records may take; null: derived from the machine's memory */
  readonly stateBytesMax: number | null;
  /** space that the records may take in the store, in bytes; null: limited only by the disk */
  readonly storeBytesMax: number | null;
  /** memory that the process may take, in bytes; null: that of the machine or its container */
  readonly memoryMax: number | null;
  /** 32 bytes. The lungs derive their keys from it, the topic and the cluster name, see config/scope.ts */
  readonly clusterKey: Uint8Array;
  /** second key that members may use while the cluster's key is being changed; null: none */
  readonly acceptedKey: Uint8Array | null;
  readonly clusterName: string | null;
  readonly api: {
    readonly token: string | null;
    /** null: the token is in the environment, or there is none */
    readonly tokenFile: string | null;
    /** tokens with individual rights; null: there is no tokens file */
    readonly tokens: ApiTokens | null;
    readonly tokensFile: string | null;
    readonly insecure: boolean;
    readonly closedReads: boolean;
    readonly closedMetrics: boolean;
  };
  readonly tls: TlsFiles;
  /** of each certificate in the files of `tls` */
  readonly certificates: readonly Validity[];
  readonly heartbeatIntervalMs: number;
  readonly suspicionMs: number;
  readonly httpPollIntervalMs: number;
  /** a member that is silent for longer no longer counts for `w=` */
  readonly memberAbsenceMs: number;
  /** the key whose certificates alone decide membership; null: members admit each other */
  readonly operator: NodeId | null;
  /** the maximum number of members, this node included */
  readonly membersMax: number;
  /** up to this many members, every member links with every other */
  readonly fullMeshMax: number;
  /** the site of this node; null: it has none */
  readonly zone: string | null;
  /** proxies on the way to HTTP peers */
  readonly proxies: Proxies;
  readonly log: {
    readonly level: 'error' | 'warn' | 'info' | 'debug';
    readonly format: 'pretty' | 'json';
    readonly file: string | null;
    /** 0: the file is never rotated */
    readonly fileBytesMax: number;
  };
  /** `url` null: tracing is off */
  readonly traces: { readonly url: string | null; readonly percent: number };
  /** for tests only */
  readonly test: TestConfig;
  /** path of the file that was read, for the start-up log; null: there was none */
  readonly envFile: string | null;
  /** values that were accepted but may not mean what was intended; for the start-up log */
  readonly warnings: readonly ConfigProblem[];
}

/** The result of reading an environment, including its mistakes. */
export interface Inspection {
  /** null when there are problems */
  readonly config: Config | null;
  readonly problems: readonly ConfigProblem[];
  readonly warnings: readonly ConfigProblem[];
  /** the secrets that are set, with their source and length */
  readonly secrets: ReadonlyMap<SecretName, { readonly source: string; readonly bytes: number }>;
  /** every valid setting except the secrets */
  readonly settings: readonly Setting[];
  readonly clusterKeyFile: string | null;
  readonly apiTokensFile: string | null;
  /** for the commands that ask a node; null: not set, or not valid */
  readonly apiToken: string | null;
}

interface Setting {
  readonly name: string;
  /** as the node reads it; null: not set */
  readonly value: string | number | boolean | null | readonly string[];
  /** `default`, `environment`, or the file and line */
  readonly from: string;
}

export const DEFAULT_ENV_FILE = '.env';
/**
 * @param env the process's environment
 * @throws ConfigError with all problems
 */
export function loadConfig(env: Env, files: Files): Config {
  const { config, problems } = inspectConfig(env, files);
  if (config === null) throw new ConfigError(problems);
  return config;
}

/** Like `loadConfig`, but never throws, and reports warnings too. */
export function inspectConfig(env: Env, files: Files): Inspection {
  const problems: ConfigProblem[] = [];
  const warnings: ConfigProblem[] = [];
  const file = readFileOf(env, files, (name, problem) => problems.push({ name, problem }));
  const reportTo =
    (list: ConfigProblem[]): Complain =>
    (name, problem) => {
      const line = file.lines.get(name);
      const { path } = file;
      list.push(
        line === undefined || path === null ? { name, problem } : { name, problem, at: { file: path, line } },
      );
    };
  const complain = reportTo(problems);
  const warn = reportTo(warnings);
  problems.push(...file.problems);
  warnings.push(...file.warnings);

  const { given: filtered, injected } = withoutInjected(env);
  if (injected.length > 0) warn(injected[0] ?? '', describeInjected(injected));
  const all = withoutJoinedSettings({ ...withProxies(filtered), ...withProxies(file.variables) }, complain);
  const given = withoutEmpty(all);
  checkNames(given, complain);
  checkQuotes(given, complain);

  const variables = Variables.safeParse(given);
  for (const issue of variables.error?.issues ?? []) complain(String(issue.path[0]), issue.message);
  checkHeartbeat(given, complain);
  checkStateDirectories(given, complain);
  if (variables.success) {
    checkStateLimit(variables.data, warn);
    checkTestSettings(toTestSettings(variables.data), given, complain, warn);
  }
  const peers = {
    latticeNodes: Variables.shape.AETHEL_LATTICE_NODES.safeParse(given['AETHEL_LATTICE_NODES']).data ?? [],
    isDiscovering: given['AETHEL_DISCOVERY_DNS'] !== undefined,
  };
  const proxies = readProxies(given, peers, complain, warn);

  const context = { given: all, files, complain, warn };
  const inFile = SECRETS.find((name) => name in file.variables);
  if (inFile !== undefined) checkPermissions(inFile, file.path ?? '', file.exposure, context);
  const clusterKey = readSecret('AETHEL_CLUSTER_KEY', context);
  const givenKey = readSecret('AETHEL_CLUSTER_KEY_ACCEPTED', context);
  const inKeyFile = clusterKey?.accepted ?? null;
  const acceptedKey = inKeyFile === null ? givenKey : { bytes: inKeyFile };
  if (inKeyFile !== null && givenKey !== null)
    complain(givenKey.source, 'is set, but the file of the cluster key has two keys already');
  else if (clusterKey !== null && givenKey !== null && isSameKey(clusterKey, givenKey))
    warn(givenKey.source, 'is the cluster key itself, so it admits no other members');
  const token = readSecret('AETHEL_API_TOKEN', context);
  if (clusterKey === null && !problems.some(({ name }) => /^AETHEL_CLUSTER_KEY(_FILE)?$/.test(name))) {
    complain(
      'AETHEL_CLUSTER_KEY',
      'is required (or AETHEL_CLUSTER_KEY_FILE): `openssl rand -hex 32` makes one',
    );
  }
  const apiTokensFile = given['AETHEL_API_TOKENS_FILE']?.trim() ?? null;
  const tokens = apiTokensFile === null ? null : readTokens(apiTokensFile, context, files);
  if (token === null && apiTokensFile === null) checkTokenIsSet(given, complain);
  if (token !== null && !/^[\x21-\x7e]+$/.test(textOf(token))) {
    complain(token.source, 'must be visible ASCII without spaces, as it goes into a header');
  }

  const { certificates, ...tls } = readTls(context);
  const secrets = new Map<SecretName, { source: string; bytes: number }>();
  const found = {
    AETHEL_CLUSTER_KEY: clusterKey,
    AETHEL_CLUSTER_KEY_ACCEPTED: givenKey,
    AETHEL_API_TOKEN: token,
  };
  for (const name of SECRETS) {
    const secret = found[name];
    if (secret !== null) secrets.set(name, { source: secret.source, bytes: secret.bytes.length });
  }
  const originOf = (name: string): string => {
    const line = file.lines.get(name);
    if (line !== undefined) return `${file.path}, line ${line}`;
    return given[name] === undefined ? 'default' : 'environment';
  };
  const clusterKeyFile = given['AETHEL_CLUSTER_KEY_FILE'] ?? null;
  // The path of a refused file may be the secret itself.
  const refused = problems.map(({ name }) => name).filter((name) => name.endsWith('_FILE'));
  const settings = settingsOf(given, proxies, originOf).filter(({ name }) => !refused.includes(name));
  const apiToken = token === null ? null : textOf(token);
  const findings = { problems, warnings, secrets, settings, clusterKeyFile, apiTokensFile, apiToken };
  if (problems.length > 0 || !variables.success || clusterKey === null) return { config: null, ...findings };
  const config = toConfig(variables.data, {
    proxies,
    clusterKey: clusterKeyOf(clusterKey),
    clusterKeyFile,
    acceptedKey: acceptedKey === null ? null : clusterKeyOf(acceptedKey),
    tokens: {
      token: apiToken,
      tokenFile: given['AETHEL_API_TOKEN_FILE'] ?? null,
      tokens,
      tokensFile: apiTokensFile,
    },
    tls,
    certificates,
    envFile: file.path,
    warnings,
  });
  return { config: frozen(config), ...findings };
}

function settingsOf(given: Env, proxies: Proxies, originOf: (name: string) => string): readonly Setting[] {
  const own = Object.entries(Variables.shape).flatMap(([name, schema]): Setting[] => {
    const parse = schema.safeParse(given[name]);
    if (!parse.success) return [];
    const value = parse.data ?? (name === 'AETHEL_NODE_NAME' ? hostname() : null);
    return [{ name, value, from: originOf(name) }];
  });
  const { http, https, exempt } = proxies;
  const others = [
    { name: 'HTTP_PROXY', value: http === null ? null : clip(http) },
    { name: 'HTTPS_PROXY', value: https === null ? null : clip(https) },
    { name: 'NO_PROXY', value: exempt },
  ];
  return [...own, ...others.map((other) => ({ ...other, from: originOf(other.name) }))];
}

function isSameKey(a: Secret, b: Secret): boolean {
  return Buffer.compare(clusterKeyOf(a), clusterKeyOf(b)) === 0;
}

/** The secret as text. A binary secret fails the check for visible ASCII. */
function textOf({ bytes }: Secret): string {
  return Buffer.from(bytes).toString('utf8');
}

interface OtherFields extends Pick<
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
  readonly tokens: Pick<Config['api'], 'token' | 'tokenFile' | 'tokens' | 'tokensFile'>;
}

function toConfig(variables: z.infer<typeof Variables>, { tokens, ...others }: OtherFields): Config {
  const reads = variables.AETHEL_API_READS ?? (tokens.tokens === null ? 'open' : 'token');
  return {
    ...others,
    nodeName: variables.AETHEL_NODE_NAME ?? hostname(),
    http: {
      host: variables.AETHEL_HTTP_HOST,
      port: variables.AETHEL_HTTP_PORT,
      names: variables.AETHEL_HTTP_NAMES.map((name) => name.toLowerCase()),
      watchersMax: variables.AETHEL_WATCHERS_MAX,
      eventStreamsMax: variables.AETHEL_EVENT_STREAMS_MAX,
    },
    p2p: {
      enabled: variables.AETHEL_P2P_ENABLED,
      listen: variables.AETHEL_P2P_LISTEN,
      topic: variables.AETHEL_P2P_TOPIC,
      bootstrap: variables.AETHEL_P2P_BOOTSTRAP,
      startTimeoutMs: variables.AETHEL_P2P_START_TIMEOUT_MS,
    },
    clusterName: variables.AETHEL_CLUSTER_NAME ?? null,
    latticeNodes: variables.AETHEL_LATTICE_NODES,
    discoveryDns: variables.AETHEL_DISCOVERY_DNS ?? null,
    stateDir: variables.AETHEL_STATE_DIR,
    stateSlots: variables.AETHEL_STATE_SLOTS ?? null,
    stateBytesMax: variables.AETHEL_STATE_BYTES_MAX ?? null,
    storeBytesMax: variables.AETHEL_STORE_BYTES_MAX ?? null,
    memoryMax: variables.AETHEL_MEMORY_MAX ?? null,
    api: {
      ...tokens,
      insecure: variables.AETHEL_API_INSECURE,
      closedReads: reads === 'token',
      closedMetrics: (variables.AETHEL_API_METRICS ?? reads) === 'token',
    },
    heartbeatIntervalMs: variables.AETHEL_HEARTBEAT_INTERVAL_MS,
    suspicionMs: variables.AETHEL_SUSPICION_MS,
    httpPollIntervalMs: variables.AETHEL_HTTP_POLL_INTERVAL_MS,
    memberAbsenceMs: variables.AETHEL_MEMBER_ABSENCE_MS,
    operator: variables.AETHEL_OPERATOR_KEY ?? null,
    membersMax: variables.AETHEL_MEMBERS_MAX,
    fullMeshMax: variables.AETHEL_FULL_MESH_MAX,
    zone: variables.AETHEL_ZONE ?? null,
    log: {
      level: variables.AETHEL_LOG_LEVEL,
      format: variables.AETHEL_LOG_FORMAT,
      file: variables.AETHEL_LOG_FILE ?? null,
      fileBytesMax: variables.AETHEL_LOG_FILE_BYTES_MAX,
    },
    traces: { url: variables.AETHEL_TRACES_URL ?? null, percent: variables.AETHEL_TRACES_PERCENT },
    test: toTestSettings(variables),
  };
}

function toTestSettings(variables: z.infer<typeof Variables>): TestConfig {
  return {
    limitsSeed: variables.AETHEL_TEST_LIMITS_SEED ?? null,
    failpoints: variables.AETHEL_TEST_FAILPOINTS,
  };
}

interface FileRead {
  readonly path: string | null;
  readonly exposure: Exposure;
  readonly variables: Env;
  readonly lines: ReadonlyMap<string, number>;
  readonly problems: readonly ConfigProblem[];
  readonly warnings: readonly ConfigProblem[];
}

const NO_FILE: FileRead = {
  path: null,
  exposure: CLOSED,
  variables: {},
  lines: new Map(),
  problems: [],
  warnings: [],
};

/** The default file may be missing. A file named by AETHEL_ENV_FILE may not. */
function readFileOf(env: Env, files: Files, complain: Complain): FileRead {
  const named = env['AETHEL_ENV_FILE']?.trim() ?? '';
  const path = named === '' ? DEFAULT_ENV_FILE : named;
  let bytes: Uint8Array;
  let exposure: Exposure;
  try {
    bytes = files.read(path);
    exposure = files.exposure(path);
  } catch (error) {
    if (path === named || codeOf(error) !== 'ENOENT')
      complain('AETHEL_ENV_FILE', `${clip(path)} cannot be read (${codeOf(error)})`);
    return NO_FILE;
  }
  const { variables, lines, problems, warnings } = readEnvFile(bytes, { known: READ, isSecret });
  const file = clip(path);
  const toProblem = ({ line, name, text: problem }: EnvFileFinding): ConfigProblem => ({
    name: name === null ? file : shownName(name),
    problem,
    at: { file, line },
  });
  const findings = { problems: problems.map(toProblem), warnings: warnings.map(toProblem) };
  return { path, exposure, variables, lines, ...findings };
}

/** An empty variable counts as absent: compose files pass one for `${NAME:-}`. */
function withoutEmpty(env: Env): Env {
  return Object.fromEntries(
    Object.entries(env).filter(([, value]) => value !== undefined && value.trim() !== ''),
  );
}

/** Freezes nested objects too, except bytes, which JavaScript cannot freeze. */
function frozen<T extends object>(value: T): T {
  for (const inner of Object.values(value)) {
    if (typeof inner === 'object' && inner !== null && !ArrayBuffer.isView(inner)) frozen(inner as object);
  }
  return Object.freeze(value);
}
