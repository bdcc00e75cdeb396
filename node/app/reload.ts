/**
 * A reload (SIGHUP) applies the log's settings, the API's tokens and the cluster's keys. Every other setting needs a
 * restart, and the log names the ones that changed. When a file with secrets changes, the secrets alone are reloaded.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Config } from '../config/config.ts';
import { LOOKS_CUT_OFF } from '../config/key-file.ts';
import { ConfigError } from '../errors.ts';

export interface ReloadPlan {
  /** the configuration that runs from now on */
  readonly config: Config;
  /** names of settings that were changed and taken over; the log's file is opened anew in any case */
  readonly changed: readonly string[];
  /** names of settings that were changed and keep their old values until a restart */
  readonly needRestart: readonly string[];
}

/**
 * @param running what the node runs with
 * @param read what the environment says now
 */
export function planReload(running: Config, read: Config): ReloadPlan {
  const config: Config = { ...withSecretsOf(running, read), log: read.log };
  return {
    config,
    changed: differences(running, config),
    needRestart: differences(config, read),
  };
}

/** The running configuration with the newly read secrets. @throws ConfigError for a half-written one */
export function withSecretsOf(running: Config, read: Config): Config {
  assertWhole(running, read);
  const { clusterKey, acceptedKey, clusterKeyFile, warnings } = read;
  // Turning TLS on or off takes a restart. So does dropping client certificates, which would open up the node.
  const isOpening = running.tls.clientCa !== null && read.tls.clientCa === null;
  const { tls, certificates } =
    running.tls.cert === null || read.tls.cert === null || isOpening ? running : read;
  return {
    ...running,
    clusterKey,
    acceptedKey,
    clusterKeyFile,
    tls,
    certificates,
    warnings,
    api: withTokensOf(running.api, read.api),
  };
}

/** A part of a key or token is a valid secret too, but it would lock out the members or the clients. */
function assertWhole(running: Config, read: Config): void {
  const cut = read.warnings.filter(({ problem }) => problem === LOOKS_CUT_OFF);
  if (cut.length > 0 && changesKeys(differences(running, read))) throw new ConfigError(cut);
  const { token, tokenFile } = read.api;
  if (token === null || token === running.api.token || running.api.token?.startsWith(token) !== true) return;
  const name = tokenFile === null ? SETTINGS.api.token : SETTINGS.api.tokenFile;
  throw new ConfigError([{ name, problem: 'looks cut off: it is the beginning of the token in use' }]);
}

/**
 * A reload may close reads, as a first tokens file does. Opening them or giving up all tokens takes a restart, so that
 * a slip cannot do it.
 */
function withTokensOf(running: Config['api'], read: Config['api']): Config['api'] {
  const { token, tokenFile, tokens, tokensFile } =
    read.token === null && read.tokens === null ? running : read;
  const closedReads = running.closedReads || read.closedReads;
  const closedMetrics = running.closedMetrics || read.closedMetrics;
  return { ...running, token, tokenFile, tokens, tokensFile, closedReads, closedMetrics };
}

/** Whether a reload changed the keys themselves, by the names of the settings. */
export function changesKeys(changed: readonly string[]): boolean {
  return changed.some((name) => name === SETTINGS.clusterKey || name === SETTINGS.acceptedKey);
}

/** Why a reload failed, for clients of the API: names only, because a problem may quote a value. */
export function wrongSettingsOf(error: unknown): string {
  const names = error instanceof ConfigError ? error.problems.map(({ name }) => name) : [];
  return names.filter((name) => /^AETHEL_[A-Z2_]+$/.test(name)).join(', ') || 'see the log';
}

type SettingNames = {
  readonly [K in Exclude<keyof Config, 'envFile' | 'warnings' | 'certificates'>]: Config[K] extends
    | string
    | number
    | boolean
    | null
    | Uint8Array
    | readonly unknown[]
    ? string
    : { readonly [J in keyof Config[K]]: string };
};

/** The setting behind each field of the configuration. The type makes sure that none is missing. */
const SETTINGS: SettingNames = {
  nodeName: 'AETHEL_NODE_NAME',
  http: {
    host: 'AETHEL_HTTP_HOST',
    port: 'AETHEL_HTTP_PORT',
    names: 'AETHEL_HTTP_NAMES',
    watchersMax: 'AETHEL_WATCHERS_MAX',
    eventStreamsMax: 'AETHEL_EVENT_STREAMS_MAX',
  },
  p2p: {
    enabled: 'AETHEL_P2P_ENABLED',
    listen: 'AETHEL_P2P_LISTEN',
    topic: 'AETHEL_P2P_TOPIC',
    bootstrap: 'AETHEL_P2P_BOOTSTRAP',
    startTimeoutMs: 'AETHEL_P2P_START_TIMEOUT_MS',
  },
  latticeNodes: 'AETHEL_LATTICE_NODES',
  discoveryDns: 'AETHEL_DISCOVERY_DNS',
  stateDir: 'AETHEL_STATE_DIR',
  stateSlots: 'AETHEL_STATE_SLOTS',
  stateBytesMax: 'AETHEL_STATE_BYTES_MAX',
  storeBytesMax: 'AETHEL_STORE_BYTES_MAX',
  memoryMax: 'AETHEL_MEMORY_MAX',
  clusterKey: 'AETHEL_CLUSTER_KEY',
  clusterKeyFile: 'AETHEL_CLUSTER_KEY_FILE',
  acceptedKey: 'AETHEL_CLUSTER_KEY_ACCEPTED',
  clusterName: 'AETHEL_CLUSTER_NAME',
  api: {
    token: 'AETHEL_API_TOKEN',
    tokenFile: 'AETHEL_API_TOKEN_FILE',
    tokens: 'API tokens',
    tokensFile: 'AETHEL_API_TOKENS_FILE',
    insecure: 'AETHEL_API_INSECURE',
    closedReads: 'AETHEL_API_READS',
    closedMetrics: 'AETHEL_API_METRICS',
  },
  tls: {
    cert: 'TLS certificate',
    key: 'TLS key',
    clientCa: 'TLS authority of clients',
    certFile: 'AETHEL_TLS_CERT_FILE',
    keyFile: 'AETHEL_TLS_KEY_FILE',
    clientCaFile: 'AETHEL_TLS_CLIENT_CA_FILE',
  },
  heartbeatIntervalMs: 'AETHEL_HEARTBEAT_INTERVAL_MS',
  suspicionMs: 'AETHEL_SUSPICION_MS',
  httpPollIntervalMs: 'AETHEL_HTTP_POLL_INTERVAL_MS',
  memberAbsenceMs: 'AETHEL_MEMBER_ABSENCE_MS',
  operator: 'AETHEL_OPERATOR_KEY',
  membersMax: 'AETHEL_MEMBERS_MAX',
  fullMeshMax: 'AETHEL_FULL_MESH_MAX',
  zone: 'AETHEL_ZONE',
  proxies: { http: 'HTTP_PROXY', https: 'HTTPS_PROXY', exempt: 'NO_PROXY' },
  log: {
    level: 'AETHEL_LOG_LEVEL',
    format: 'AETHEL_LOG_FORMAT',
    file: 'AETHEL_LOG_FILE',
    fileBytesMax: 'AETHEL_LOG_FILE_BYTES_MAX',
  },
  traces: { url: 'AETHEL_TRACES_URL', percent: 'AETHEL_TRACES_PERCENT' },
  test: { limitsSeed: 'AETHEL_TEST_LIMITS_SEED', failpoints: 'AETHEL_TEST_FAILPOINTS' },
};

function differences(a: Config, b: Config): readonly string[] {
  return Object.entries(SETTINGS).flatMap(([field, names]: [string, string | Record<string, string>]) => {
    const [one, other] = [valueAt(a, field), valueAt(b, field)];
    if (typeof names === 'string') return isDeepStrictEqual(one, other) ? [] : [names];
    return Object.entries(names)
      .filter(([inner]) => !isDeepStrictEqual(valueAt(one, inner), valueAt(other, inner)))
      .map(([, name]) => name);
  });
}

function valueAt(value: unknown, field: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, field) : undefined;
}
