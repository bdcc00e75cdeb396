/**
 * Defines the environment variables that configure a node, each with its parser, its default and its description.
 * config.ts parses the environment with this schema, and docs/reference/settings.md is generated from it.
 *
 * Some descriptions mention `w=`. With this request parameter, a client chooses how many members must store a write
 * before the write is confirmed.
 */
import * as z from 'zod';
import { STREAM_DEFAULTS } from '../http/admission/limits.ts';
import { isNodeId } from '../protocol/ids.ts';
import { ZONE_NAME_PATTERN } from '../protocol/members/zones.ts';
import { PROXY_VARIABLES } from '../system/network/proxy-variables.ts';
import { DEFAULT_TOPIC } from './scope.ts';
import { SECRET_NAMES, type SecretName } from './secrets.ts';
import {
  parseAdvertisedAddress,
  parseBaseUrl,
  parseBootstrapAddress,
  createChoiceSchema,
  parseDnsName,
  createBooleanSchema,
  parseHost,
  createIntegerSchema,
  createListSchema,
  parseListenAddress,
  createCustomSchema,
  createTextSchema,
} from './values.ts';

/** Matches the variables of the set-up scripts and the chaos-testing lab. */
const SCRIPT_VARIABLE_PATTERN =
  /^AETHEL_(LAB|DOCKERD|DEBIAN|NPM)_|^AETHEL_(BASE_IMAGE|FAULTS_IMAGE|IMAGE|CA_BUNDLE|PORTS|TAG)$/;
/** Matches the variables of the Docker Swarm stack in compose/stack.yml. */
const STACK_VARIABLE_PATTERN =
  /^AETHEL_(REPLICAS(_PER_MACHINE)?|PUBLISHED_PORT|ZONE_LETTERS|(KEY|TOKEN|TLS)_SECRET)$/;

/**
 * Matches the variables of this project's other tools. They also start with `AETHEL_` and may be in a node's
 * environment, so the node ignores them instead of reporting them as unknown.
 *
 * The Swarm stack also uses AETHEL_MEMORY, but that name is deliberately not matched. A node should report it, because
 * it may be a misspelt AETHEL_MEMORY_MAX.
 */
export const TOOLING_VARIABLE_PATTERN = new RegExp(
  `${SCRIPT_VARIABLE_PATTERN.source}|${STACK_VARIABLE_PATTERN.source}`,
);

/** Members pass URLs on to each other in fields of 512 bytes. */
const MAX_ADVERTISED_URL_LENGTH = 400;

const createPathSchema = (): ReturnType<typeof createTextSchema> =>
  createTextSchema(/^.{1,4096}$/s, 'must be a path');

/** The schema has one field for each variable, except for the secrets, which secrets.ts reads. */
export const VariablesSchema = z.object({
  AETHEL_NODE_NAME: createTextSchema(
    /^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/,
    'must be 1–253 letters, digits, dots and dashes, like a host name',
  )
    .optional()
    .describe('The name of the node in its log and status. The default is the host name.'),
  AETHEL_HTTP_HOST: createCustomSchema(parseHost, 'must be an IP address or a host name')
    .default('127.0.0.1')
    .describe('The address on which the node listens for HTTP. The container image sets 0.0.0.0.'),
  AETHEL_HTTP_PORT: createIntegerSchema(0, 65_535)
    .default(8000)
    .describe('The port for clients and for replication over HTTP. 0 selects any free port.'),
  AETHEL_HTTP_ADVERTISE: createCustomSchema(
    (value) => (value.length <= MAX_ADVERTISED_URL_LENGTH ? parseBaseUrl(value) : null),
    'must be a URL like http://192.0.2.1:18000 or https://gateway.example/lisbon',
  )
    .optional()
    .describe(
      'The URL at which other members reach this node through a forwarded port or a gateway. By default, they use ' +
        'the address from which the node connects, and `AETHEL_HTTP_PORT`.',
    ),
  AETHEL_DIAL_OUT_ONLY: createBooleanSchema()
    .default(false)
    .describe(
      'Declares that other sites cannot connect to this node. The node then fetches their requests, so it counts ' +
        'for `w=`, and they do not dial it. Set it on all nodes of such a site.',
    ),
  AETHEL_P2P_ENABLED: createBooleanSchema()
    .default(true)
    .describe('Whether the node replicates over P2P. If false, the node uses only HTTP.'),
  AETHEL_P2P_LISTEN: createListSchema(parseListenAddress, 'must be multiaddrs like /ip4/0.0.0.0/tcp/9000')
    .default(['/ip4/0.0.0.0/tcp/9000'])
    .describe('The addresses on which the node listens for P2P.'),
  AETHEL_P2P_ADVERTISE: createListSchema(
    parseAdvertisedAddress,
    'must be multiaddrs like /ip4/192.0.2.1/tcp/19000 or /dns4/lisbon.example/tcp/9000',
  )
    .default([])
    .describe(
      'The P2P addresses at which other members reach this node, if they differ from `AETHEL_P2P_LISTEN`.',
    ),
  AETHEL_P2P_TOPIC: createTextSchema(/^[\x21-\x7e]{1,128}$/, 'must be 1–128 visible ASCII characters')
    .default(DEFAULT_TOPIC)
    .describe('The gossip topic. Nodes with different topics exchange no data, not even over HTTP.'),
  AETHEL_CLUSTER_NAME: createTextSchema(/^[\x21-\x7e]{1,128}$/, 'must be 1–128 visible ASCII characters')
    .optional()
    .describe('Separates clusters that share a key. It must be the same on all members.'),
  AETHEL_P2P_BOOTSTRAP: createListSchema(
    parseBootstrapAddress,
    'must be multiaddrs like /ip4/192.0.2.1/tcp/9000/p2p/12D3KooW… or /dns4/node/tcp/9000',
  )
    .default([])
    .describe('The P2P addresses of other members. One reachable member is enough to find the rest.'),
  /** libp2p was measured to start in 0.7 to 1.3 s. The default leaves room for a busy machine. */
  AETHEL_P2P_START_TIMEOUT_MS: createIntegerSchema(100, 120_000)
    .default(5000)
    .describe(
      'How long the node waits for P2P to start. After that, the node ' +
        'uses only HTTP and keeps trying to start P2P.',
    ),
  AETHEL_LATTICE_NODES: createListSchema(
    parseBaseUrl,
    'must be URLs like http://192.0.2.1:8000 or https://gateway.example/lisbon',
  )
    .default([])
    .describe('The URLs of other members. One reachable member is enough to find the rest.'),
  AETHEL_DISCOVERY_DNS: createCustomSchema(parseDnsName, 'must be a host name')
    .optional()
    .describe(
      'A DNS name that resolves to the members. They must use the same HTTP and P2P ports as this node.',
    ),
  AETHEL_STATE_DIR: createPathSchema()
    .default('./.aethel/state')
    .describe(
      'The directory for the identity key and the data of the node. Its file system must support file locks.',
    ),
  AETHEL_STATE_SLOTS: createPathSchema()
    .optional()
    .describe(
      'Replaces `AETHEL_STATE_DIR` for replicas that share a directory. Each ' +
        'replica locks one subdirectory, called a slot.',
    ),
  AETHEL_STATE_BYTES_MAX: createIntegerSchema(65_536, 10 ** 14)
    .optional()
    .describe(
      'The maximum memory for records, in bytes. Each record takes about 234 bytes plus its value; values above ' +
        'about 550 bytes stay on disk. The default is (`AETHEL_MEMORY_MAX` − 256 MiB) / 2, and at least 16 MiB.',
    ),
  AETHEL_STORE_BYTES_MAX: createIntegerSchema(65_536, 10 ** 15)
    .optional()
    .describe(
      'The maximum disk space for records, in bytes. By default, the only limit is the size of the disk.',
    ),
  AETHEL_MEMORY_MAX: createIntegerSchema(134_217_728, 10 ** 14)
    .optional()
    .describe(
      'The bytes of memory from which the node derives its limits and caches. The memory of the machine or ' +
        'container is both the default and the largest value that has an effect.',
    ),
  AETHEL_API_INSECURE: createBooleanSchema()
    .default(false)
    .describe(
      'If no token is configured, the node creates none, and every client that reaches the port may read and ' +
        'write.',
    ),
  AETHEL_API_TOKENS_FILE: createPathSchema()
    .optional()
    .describe('A file of API tokens and their roles, as written by `aethel token add`.'),
  AETHEL_TLS_CERT_FILE: createPathSchema()
    .optional()
    .describe('A PEM certificate chain. With it, clients use HTTPS on the HTTP port.'),
  AETHEL_TLS_KEY_FILE: createPathSchema()
    .optional()
    .describe('The PEM private key of the certificate in `AETHEL_TLS_CERT_FILE`.'),
  AETHEL_TLS_CLIENT_CA_FILE: createPathSchema()
    .optional()
    .describe('If set, TLS clients need a certificate that this authority signed.'),
  AETHEL_CLI_CA_FILE: createPathSchema()
    .optional()
    .describe('For commands with `--at https://…`: the authority that signed the certificate of the node.'),
  AETHEL_CLI_CERT_FILE: createPathSchema()
    .optional()
    .describe(
      'For commands with `--at https://…`: a client certificate and its key, as `aethel tls client` prints them.',
    ),
  AETHEL_API_READS: createChoiceSchema(['open', 'token'])
    .optional()
    .describe(
      'Whether reads of data need a token. The default is `token`, unless `AETHEL_API_INSECURE` leaves the node ' +
        'without one. If it is set to `token`, or unset with `AETHEL_API_TOKENS_FILE`, the status needs a token ' +
        "too. `/health`, `/ready` and the API's documents always stay open.",
    ),
  AETHEL_API_METRICS: createChoiceSchema(['open', 'token'])
    .optional()
    .describe(
      'Whether `/metrics`, which reveals no keys or values, needs a token. The default is the value of ' +
        '`AETHEL_API_READS` if that is set, `token` with `AETHEL_API_TOKENS_FILE`, and otherwise `open`.',
    ),
  AETHEL_HTTP_NAMES: createListSchema(
    (name) => (name === '*' ? name : parseHost(name)),
    'must be host names, or *',
  )
    .default([])
    .describe(
      'The allowed `Host` headers, as a protection against DNS rebinding. A read without a token gets status ' +
        '421 for any other name. IP addresses, names without a dot and private names (`.internal`, `.local`, ' +
        '`.svc`) are always allowed.',
    ),
  /** The maximum is 4,096, because each stream is an open request, and a node accepts at most that many. */
  AETHEL_WATCHERS_MAX: createIntegerSchema(1, 4_096)
    .default(STREAM_DEFAULTS.maxWatchers)
    .describe(
      'The maximum number of clients of `/api/lattice/watch`. One address may use half of this limit, and an ' +
        'eighth is reserved for operators. Each client may take 80 KiB of memory. See [Limits on ' +
        'clients](client-limits.md).',
    ),
  AETHEL_EVENT_STREAMS_MAX: createIntegerSchema(1, 1_024)
    .default(STREAM_DEFAULTS.maxEventStreams)
    .describe(
      'The maximum number of clients of `/api/lattice/events`, divided in the same way as ' +
        '`AETHEL_WATCHERS_MAX`. Each client may take 1 MiB of memory.',
    ),
  /**
   * In measurements with the default heartbeat and `AETHEL_SUSPICION_MS`, a node noticed a silent link within 1.01 to
   * 1.05 s, and raised no false alarms.
   */
  AETHEL_HEARTBEAT_INTERVAL_MS: createIntegerSchema(20, 60_000)
    .default(250)
    .describe('The time between P2P heartbeats. It must be below half of `AETHEL_SUSPICION_MS`.'),
  AETHEL_SUSPICION_MS: createIntegerSchema(50, 600_000)
    .default(1000)
    .describe(
      'A P2P link that is silent for this long counts as dead. A higher value delays the failover to HTTP.',
    ),
  AETHEL_HTTP_POLL_INTERVAL_MS: createIntegerSchema(50, 3_600_000)
    .default(10_000)
    .describe('How often two peers compare Merkle roots over HTTP while gossip works between them.'),
  /** The minimum is ten seconds, because a shorter silence could be just a restart. The default is seven days. */
  AETHEL_MEMBER_ABSENCE_MS: createIntegerSchema(10_000, 999_999_999)
    .default(604_800_000)
    .describe(
      'How long the markers of deletes (tombstones) are kept for a member that is offline. The member counts ' +
        'towards majorities until it leaves, or is forgotten or revoked.',
    ),
  AETHEL_OPERATOR_KEY: createCustomSchema(
    (name) => (isNodeId(name) ? name : null),
    'must be a peer id, as printed by `aethel operator init`',
  )
    .optional()
    .describe(
      'The public key of the operator. If set, only nodes that this operator admits ' +
        'are members. The value must be the same on all nodes.',
    ),
  /** The maximum is the number of members that a node's store remembers (see protocol/contact/options.ts). */
  AETHEL_MEMBERS_MAX: createIntegerSchema(1, 4_096)
    .default(4_096)
    .describe(
      'The maximum size of the member list, unreachable members included. Further nodes replicate, but do not ' +
        'count for `w=`. The limit does not apply if `AETHEL_OPERATOR_KEY` is set.',
    ),
  /** The minimum is 9, because up to that size all members monitor each other anyway (see protocol/contact/view.ts). */
  AETHEL_FULL_MESH_MAX: createIntegerSchema(9, 4_096)
    .default(16)
    .describe(
      'Up to this many members, every node connects to every other node. In a larger cluster, each node ' +
        'connects to about six. The value must be the same on all nodes.',
    ),
  AETHEL_ZONE: createTextSchema(
    ZONE_NAME_PATTERN,
    'must be 1–63 letters, digits, dots, dashes and underscores, with a letter or digit at both ends',
  )
    .optional()
    .describe('The site, room or rack of this node, for `w=zones:N`.'),
  AETHEL_LOG_LEVEL: createChoiceSchema(['error', 'warn', 'info', 'debug'])
    .default('info')
    .describe('The least severe level that is logged.'),
  AETHEL_LOG_FORMAT: createChoiceSchema(['pretty', 'json'])
    .default('pretty')
    .describe('The format of the log: human-readable lines, or one JSON object per line.'),
  AETHEL_LOG_FILE: createPathSchema()
    .optional()
    .describe(
      'A file to which the log is written in addition to standard output. Each node needs its own file.',
    ),
  /** The default is 100 MiB, as in etcd. */
  AETHEL_LOG_FILE_BYTES_MAX: createIntegerSchema(0, Number.MAX_SAFE_INTEGER)
    .default(104_857_600)
    .describe(
      'At this size, the log file is renamed to `NAME.old`, replacing the ' +
        'previous one. 0 leaves rotation to another program.',
    ),
  AETHEL_TRACES_URL: createCustomSchema(
    (value) => (/\/v1\/traces\/*$/.test(value) ? null : parseBaseUrl(value)),
    'must be a URL like http://collector:4318, without /v1/traces',
  )
    .optional()
    .describe('An OpenTelemetry collector that receives traces over OTLP/HTTP.'),
  AETHEL_TRACES_PERCENT: createIntegerSchema(0, 100)
    .default(1)
    .describe('The percentage of writes that are traced. Use the same value on all nodes.'),
  AETHEL_TEST_LIMITS_SEED: createIntegerSchema(0, 0xffff_ffff)
    .optional()
    .describe(
      'For tests only. The node generates small page sizes, queue limits and timeouts from this seed. The ' +
        'seed must be the same on all nodes, and cannot be combined with `AETHEL_MEMBER_ABSENCE_MS`.',
    ),
  AETHEL_TEST_FAILPOINTS: createBooleanSchema()
    .default(false)
    .describe(
      'For tests only. At each start, the node activates the delays or crashes on the ' +
        'next line of the file `failpoints` in its state directory.',
    ),
});

/** The descriptions of the settings that are not in the schema above, because other modules parse them. */
export const OTHER_VARIABLE_DESCRIPTIONS: Readonly<
  Record<SecretName | (typeof PROXY_VARIABLES)[number] | 'AETHEL_ENV_FILE', string>
> = {
  AETHEL_CLUSTER_KEY: 'Required. The secret that all members share; `aethel keygen` creates one.',
  AETHEL_CLUSTER_KEY_ACCEPTED: 'A second key that members may use while the cluster key changes.',
  AETHEL_API_TOKEN:
    'A bearer token with full access to the API. Without it and without `AETHEL_API_TOKENS_FILE`, the node ' +
    'creates a token in the file `api.token` of its state directory. `aethel token show` prints it.',
  AETHEL_ENV_FILE: 'The file to read instead of `.env`. Set it in the environment.',
  HTTP_PROXY:
    'The proxy for peers with `http://` URLs. It may contain `user:password@`. The default port is 1080.',
  HTTPS_PROXY: 'The proxy that tunnels to peers with `https://` URLs.',
  NO_PROXY:
    'Hosts to reach directly, as in curl: `domain` with its subdomains, `10.0.0.0/8` or `*`. Also accepted are ' +
    '`host:port`, `*.domain` and `10.0.0.1-10.0.0.9`. Loopback addresses never use a proxy.',
};

/** The names of all `AETHEL_` settings of a node. */
export const SETTING_NAMES = [
  ...Object.keys(VariablesSchema.shape),
  ...SECRET_NAMES,
  ...SECRET_NAMES.map((name) => `${name}_FILE`),
  'AETHEL_ENV_FILE',
];

/** The names of all variables that a node reads: its settings, and the proxy variables in upper and lower case. */
export const ALL_VARIABLE_NAMES = new Set([
  ...SETTING_NAMES,
  ...PROXY_VARIABLES,
  ...PROXY_VARIABLES.map((name) => name.toLowerCase()),
]);
