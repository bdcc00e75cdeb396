/**
 * Decides which settings a running node takes over when it reloads its configuration. main.ts applies the result.
 *
 * There are two kinds of reload:
 *
 * - When a file with a secret changes, the node reloads the secrets: the API tokens, cluster keys and TLS certificates.
 * - On SIGHUP, the node reloads the secrets and the log settings.
 *
 * Every other setting needs a restart, and the node reports which of those settings have changed.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Config } from '../config/config.ts';
import { TRUNCATED_KEY_WARNING } from '../config/key-file.ts';
import { ConfigError } from '../errors.ts';

export interface ReloadPlan {
  /** The configuration that is in effect after the reload. */
  readonly config: Config;
  /** The names of the changed settings that the reload applies. The log file is reopened even if there are none. */
  readonly appliedNames: readonly string[];
  /** The names of the changed settings that keep their old values until the node restarts. */
  readonly namesNeedingRestart: readonly string[];
}

/** Matches the name of a setting. The only digit that occurs in such names is the 2 of P2P. */
const SETTING_NAME_PATTERN = /^AETHEL_[A-Z2_]+$/;

/**
 * Computes the result of a reload, without applying it.
 *
 * @param current The configuration with which the node is running.
 * @param requested The configuration that has just been read from the environment and the files.
 * @throws ConfigError if a new secret seems to be truncated.
 */
export function planReload(current: Config, requested: Config): ReloadPlan {
  const config: Config = { ...mergeSecrets(current, requested), log: requested.log };
  return {
    config,
    appliedNames: listChangedSettings(current, config),
    namesNeedingRestart: listChangedSettings(config, requested),
  };
}

/**
 * Returns a copy of the current configuration with the secrets of the requested configuration.
 *
 * @throws ConfigError if a new secret seems to be truncated.
 */
export function mergeSecrets(current: Config, requested: Config): Config {
  assertKeysNotTruncated(current, requested);
  assertTokenNotTruncated(current, requested);

  // Turning TLS on or off needs a restart. So does no longer requiring client certificates, because that would let any
  // client connect. In these cases, the current TLS settings stay in effect.
  const isTlsOnInBoth = current.tls.cert !== null && requested.tls.cert !== null;
  const dropsClientCertificates = current.tls.clientCa !== null && requested.tls.clientCa === null;
  const tlsSource = isTlsOnInBoth && !dropsClientCertificates ? requested : current;

  return {
    ...current,
    clusterKey: requested.clusterKey,
    acceptedKey: requested.acceptedKey,
    clusterKeyFile: requested.clusterKeyFile,
    tls: tlsSource.tls,
    certificates: tlsSource.certificates,
    warnings: requested.warnings,
    api: mergeApiSettings(current.api, requested.api),
  };
}

/** Rejects a key from a half-written file. Such a key may be valid, but using it would lock out the other members. */
function assertKeysNotTruncated(current: Config, requested: Config): void {
  const truncationWarnings = requested.warnings.filter(({ problem }) => problem === TRUNCATED_KEY_WARNING);
  if (truncationWarnings.length === 0) return;

  const changedNames = listChangedSettings(current, requested);
  if (hasClusterKeyChange(changedNames)) throw new ConfigError(truncationWarnings);
}

/** Rejects a token from a half-written file. Such a token may be valid, but using it would lock out the clients. */
function assertTokenNotTruncated(current: Config, requested: Config): void {
  const currentToken = current.api.token;
  const newToken = requested.api.token;
  if (currentToken === null || newToken === null) return;

  const isTruncated = newToken !== currentToken && currentToken.startsWith(newToken);
  if (!isTruncated) return;

  const name =
    requested.api.tokenFile === null
      ? SETTING_NAMES_BY_FIELD.api.token
      : SETTING_NAMES_BY_FIELD.api.tokenFile;
  throw new ConfigError([
    {
      name,
      problem:
        'looks cut off: the new token is only the beginning of the current token. Write the complete token, and ' +
        'reload the settings again',
    },
  ]);
}

/**
 * Takes over the new API tokens. A reload can add the requirement that reads or metrics need a token. Lifting that
 * requirement or removing all tokens needs a restart, so that an accidental edit cannot expose a running node.
 */
function mergeApiSettings(current: Config['api'], requested: Config['api']): Config['api'] {
  // `token` is the single token of AETHEL_API_TOKEN. `tokens` are the tokens from the tokens file.
  const removesAllTokens = requested.token === null && requested.tokens === null;
  const { token, tokenFile, tokens, tokensFile } = removesAllTokens ? current : requested;

  // "Closed" means that a token is required.
  const closedReads = current.closedReads || requested.closedReads;
  const closedStatus = current.closedStatus || requested.closedStatus;
  const closedMetrics = current.closedMetrics || requested.closedMetrics;
  return { ...current, token, tokenFile, tokens, tokensFile, closedReads, closedStatus, closedMetrics };
}

/**
 * Returns whether these changed settings include a cluster key. A change of only the key file's path does not count.
 */
export function hasClusterKeyChange(changedNames: readonly string[]): boolean {
  return changedNames.some(
    (name) => name === SETTING_NAMES_BY_FIELD.clusterKey || name === SETTING_NAMES_BY_FIELD.acceptedKey,
  );
}

/**
 * Describes a failed reload for the clients of the API. The description has only the names of the invalid settings,
 * because the text of a problem may quote a setting's value.
 */
export function describeReloadFailure(error: unknown): string {
  const problems = error instanceof ConfigError ? error.problems : [];
  // The name of a problem can also be the path of a file.
  const settingNames = problems.map(({ name }) => name).filter((name) => SETTING_NAME_PATTERN.test(name));
  return settingNames.length > 0 ? settingNames.join(', ') : 'see the log';
}

/** The fields of the configuration that the operator sets. The remaining fields are by-products of loading it. */
type SettableField = Exclude<keyof Config, 'envFile' | 'warnings' | 'certificates'>;
/** The type of a field that holds one setting, as opposed to a group of settings. */
type SettingValue = string | number | boolean | null | Uint8Array | readonly unknown[];

/** A type with the same structure as the configuration, in which each value is replaced by the name of its setting. */
type SettingNames = {
  readonly [Field in SettableField]: Config[Field] extends SettingValue
    ? string
    : { readonly [NestedField in keyof Config[Field]]: string };
};

/** The name of the setting for each field of the configuration. The type ensures that no field is missing. */
const SETTING_NAMES_BY_FIELD: SettingNames = {
  nodeName: 'AETHEL_NODE_NAME',
  http: {
    host: 'AETHEL_HTTP_HOST',
    port: 'AETHEL_HTTP_PORT',
    advertisedUrl: 'AETHEL_HTTP_ADVERTISE',
    names: 'AETHEL_HTTP_NAMES',
    maxWatchers: 'AETHEL_WATCHERS_MAX',
    maxEventStreams: 'AETHEL_EVENT_STREAMS_MAX',
  },
  p2p: {
    enabled: 'AETHEL_P2P_ENABLED',
    listen: 'AETHEL_P2P_LISTEN',
    advertise: 'AETHEL_P2P_ADVERTISE',
    topic: 'AETHEL_P2P_TOPIC',
    bootstrap: 'AETHEL_P2P_BOOTSTRAP',
    startTimeoutMs: 'AETHEL_P2P_START_TIMEOUT_MS',
  },
  latticeNodes: 'AETHEL_LATTICE_NODES',
  isDialOutOnly: 'AETHEL_DIAL_OUT_ONLY',
  discoveryDns: 'AETHEL_DISCOVERY_DNS',
  stateDir: 'AETHEL_STATE_DIR',
  stateSlots: 'AETHEL_STATE_SLOTS',
  maxStateBytes: 'AETHEL_STATE_BYTES_MAX',
  maxStoreBytes: 'AETHEL_STORE_BYTES_MAX',
  maxMemoryBytes: 'AETHEL_MEMORY_MAX',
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
    closedStatus: 'AETHEL_API_READS',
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
  maxMembers: 'AETHEL_MEMBERS_MAX',
  maxFullMeshMembers: 'AETHEL_FULL_MESH_MAX',
  zone: 'AETHEL_ZONE',
  proxies: { http: 'HTTP_PROXY', https: 'HTTPS_PROXY', exempt: 'NO_PROXY' },
  log: {
    level: 'AETHEL_LOG_LEVEL',
    format: 'AETHEL_LOG_FORMAT',
    file: 'AETHEL_LOG_FILE',
    maxFileBytes: 'AETHEL_LOG_FILE_BYTES_MAX',
  },
  traces: { url: 'AETHEL_TRACES_URL', percent: 'AETHEL_TRACES_PERCENT' },
  test: { limitsSeed: 'AETHEL_TEST_LIMITS_SEED', failpoints: 'AETHEL_TEST_FAILPOINTS' },
};

/** Lists the names of the settings whose values differ between two configurations. */
function listChangedSettings(oldConfig: Config, newConfig: Config): readonly string[] {
  // One setting can decide several fields.
  return [...new Set(listChangedNames(SETTING_NAMES_BY_FIELD, oldConfig, newConfig))];
}

/** One setting's name, or a group of names that is keyed like the matching part of the configuration. */
type NameTree = string | { readonly [field: string]: NameTree };

/** Walks through the names and the two values in parallel, and lists the names at which the values differ. */
function listChangedNames(names: NameTree, oldValue: unknown, newValue: unknown): readonly string[] {
  if (typeof names === 'string') return isDeepStrictEqual(oldValue, newValue) ? [] : [names];

  return Object.entries(names).flatMap(([field, fieldNames]) =>
    listChangedNames(fieldNames, getField(oldValue, field), getField(newValue, field)),
  );
}

/** Returns a field of the value, or undefined if the value is not an object. */
function getField(value: unknown, field: string): unknown {
  const isObject = typeof value === 'object' && value !== null;
  return isObject ? Reflect.get(value, field) : undefined;
}
