/** The settings of a node with their parsers and defaults. docs/OPERATIONS.md describes them for operators. */
import * as z from 'zod';
import { isNodeId } from '../protocol/ids.ts';
import { ZONE_NAME } from '../protocol/members/zones.ts';
import { PROXY_VARIABLES } from './proxies.ts';
import { DEFAULT_TOPIC } from './scope.ts';
import { SECRETS } from './secrets.ts';
import {
  baseUrlOf,
  bootstrapAddressOf,
  choice,
  dnsNameOf,
  flag,
  hostOf,
  integer,
  list,
  listenAddressOf,
  parsed,
  text,
} from './values.ts';

const OF_SCRIPTS =
  /^AETHEL_(LAB|DOCKERD|DEBIAN|NPM)_|^AETHEL_(BASE_IMAGE|FAULTS_IMAGE|IMAGE|CA_BUNDLE|PORTS|TAG)$/;
const OF_THE_STACK = /^AETHEL_(REPLICAS(_PER_MACHINE)?|PUBLISHED_PORT|ZONE_LETTERS|(KEY|TOKEN|TLS)_SECRET)$/;

/**
 * Variables of the set-up scripts, the chaos lab and compose/stack.yml. They share the prefix and may be in the same
 * environment. Not `AETHEL_MEMORY`, which may be a misspelt `AETHEL_MEMORY_MAX`.
 */
export const TOOLING = new RegExp(`${OF_SCRIPTS.source}|${OF_THE_STACK.source}`);

const path = (): ReturnType<typeof text> => text(/^[^\0]{1,4096}$/, 'must be a path');

/** One field per variable. secrets.ts reads the secrets, because they may also come from a file. */
export const Variables = z.object({
  AETHEL_NODE_NAME: text(
    /^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/,
    'must be 1–253 letters, digits, dots and dashes, like a host name',
  ).optional(),
  /** loopback is the safe default; the container image sets 0.0.0.0 */
  AETHEL_HTTP_HOST: parsed(hostOf, 'must be an IP address or a host name').default('127.0.0.1'),
  AETHEL_HTTP_PORT: integer(0, 65_535).default(8000),
  AETHEL_P2P_ENABLED: flag().default(true),
  AETHEL_P2P_LISTEN: list(listenAddressOf, 'must be multiaddrs like /ip4/0.0.0.0/tcp/9000').default([
    '/ip4/0.0.0.0/tcp/9000',
  ]),
  AETHEL_P2P_TOPIC: text(/^[\x21-\x7e]{1,128}$/, 'must be 1–128 visible ASCII characters').default(
    DEFAULT_TOPIC,
  ),
  /** separates clusters that share a key and a topic */
  AETHEL_CLUSTER_NAME: text(/^[\x21-\x7e]{1,128}$/, 'must be 1–128 visible ASCII characters').optional(),
  AETHEL_P2P_BOOTSTRAP: list(
    bootstrapAddressOf,
    'must be multiaddrs like /ip4/192.0.2.1/tcp/9000/p2p/12D3KooW… or /dns4/node/tcp/9000',
  ).default([]),
  /** ms; unbundled libp2p starts in 0.7–1.3 s on the reference machine, and a busy machine needs more */
  AETHEL_P2P_START_TIMEOUT_MS: integer(100, 120_000).default(5000),
  AETHEL_LATTICE_NODES: list(baseUrlOf, 'must be URLs like http://192.0.2.1:8000, without a path').default(
    [],
  ),
  AETHEL_DISCOVERY_DNS: parsed(dnsNameOf, 'must be a host name').optional(),
  AETHEL_STATE_DIR: path().default('./.aethel/state'),
  /** a directory that replicas share; each takes one slot of it */
  AETHEL_STATE_SLOTS: path().optional(),
  /** the default follows from the memory of the machine or its container, see memory.ts */
  AETHEL_STATE_BYTES_MAX: integer(65_536, 10 ** 14).optional(),
  /** space that the records may take in the store; default: limited only by the disk */
  AETHEL_STORE_BYTES_MAX: integer(65_536, 10 ** 15).optional(),
  /** memory that the process may take; default: the memory of the machine or its container */
  AETHEL_MEMORY_MAX: integer(134_217_728, 10 ** 14).optional(),
  AETHEL_API_INSECURE: flag().default(false),
  /** tokens with rights of their own, see token-file.ts */
  AETHEL_API_TOKENS_FILE: path().optional(),
  /** PEM files, see tls.ts */
  AETHEL_TLS_CERT_FILE: path().optional(),
  AETHEL_TLS_KEY_FILE: path().optional(),
  AETHEL_TLS_CLIENT_CA_FILE: path().optional(),
  /** default: token where there is a file of tokens, else open */
  AETHEL_API_READS: choice(['open', 'token']).optional(),
  /** default: as AETHEL_API_READS */
  AETHEL_API_METRICS: choice(['open', 'token']).optional(),
  AETHEL_HTTP_NAMES: list((name) => (name === '*' ? name : hostOf(name)), 'must be host names, or *').default(
    [],
  ),
  /** ms; with 250 and a suspicion of 1000 a black hole is noticed in 1.01–1.05 s, without false alarms (measured) */
  AETHEL_HEARTBEAT_INTERVAL_MS: integer(20, 60_000).default(250),
  AETHEL_SUSPICION_MS: integer(50, 600_000).default(1000),
  AETHEL_HTTP_POLL_INTERVAL_MS: integer(50, 3_600_000).default(10_000),
  /**
   * ms; must exceed the longest partition that the cluster should survive. A silence below ten seconds could be a
   * restart
   */
  AETHEL_MEMBER_ABSENCE_MS: integer(10_000, 999_999_999).default(604_800_000),
  /** only certificates signed by this key decide membership */
  AETHEL_OPERATOR_KEY: parsed(
    (name) => (isNodeId(name) ? name : null),
    'must be a peer id, as `operator init` prints it',
  ).optional(),
  /** as many as a store remembers, see contact/options.ts */
  AETHEL_MEMBERS_MAX: integer(1, 4_096).default(4_096),
  /** larger lattices keep bounded views, see contact/view.ts. Up to nine members all watch each other anyway */
  AETHEL_FULL_MESH_MAX: integer(9, 4_096).default(16),
  /** the site of this node, see protocol/members/zones.ts */
  AETHEL_ZONE: text(
    ZONE_NAME,
    'must be 1–63 letters, digits, dots, dashes and underscores, with a letter or digit at both ends',
  ).optional(),
  AETHEL_LOG_LEVEL: choice(['error', 'warn', 'info', 'debug']).default('info'),
  AETHEL_LOG_FORMAT: choice(['pretty', 'json']).default('pretty'),
  AETHEL_LOG_FILE: path().optional(),
  /** 100 MiB, as etcd's; 0: never rotated */
  AETHEL_LOG_FILE_BYTES_MAX: integer(0, Number.MAX_SAFE_INTEGER).default(104_857_600),
  /** where traces go, see observe/traces.ts */
  AETHEL_TRACES_URL: parsed(baseUrlOf, 'must be a URL like http://collector:4318, without a path').optional(),
  /** percentage of records that are traced */
  AETHEL_TRACES_PERCENT: integer(0, 100).default(1),
});

/** Every setting of the node. */
export const KNOWN = [
  ...Object.keys(Variables.shape),
  ...SECRETS,
  ...SECRETS.map((name) => `${name}_FILE`),
  'AETHEL_ENV_FILE',
];
/** Every name that the node reads, in the spellings that it accepts. */
export const READ = new Set([
  ...KNOWN,
  ...PROXY_VARIABLES,
  ...PROXY_VARIABLES.map((name) => name.toLowerCase()),
]);
