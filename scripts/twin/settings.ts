/**
 * Parses the input of `npm run twin` (../twin.ts), the script that runs two nodes on this machine. The input consists
 * of the command line and the nodes' `.env` files. This file does no I/O.
 *
 * This folder holds the parts of that script. Read ../twin.ts first, which uses this file, node-process.ts and
 * replication-check.ts.
 */
import { parseArgs } from 'node:util';
import dotenv from 'dotenv';

/**
 * The parsed command line. `fileA` and `fileB` are the `.env` files of the two nodes. The kind `mistake` means that the
 * arguments are invalid.
 */
export type TwinArgs =
  | { readonly kind: 'run'; readonly once: boolean; readonly fileA: string; readonly fileB: string }
  | { readonly kind: 'help' }
  | { readonly kind: 'mistake'; readonly message: string };

export const TWIN_HELP = [
  'Runs two nodes on this machine, and connects the second node to the first.',
  '',
  '  npm run twin                 runs node A from .env.nodeA and node B from .env.nodeB until Ctrl-C',
  '  npm run twin -- --once       checks that the nodes connect over P2P and replicate a write, and then exits',
  '  npm run twin -- --env-a FILE --env-b FILE',
  '',
  'Exit codes: 0 the check passed, 1 a node exited or the check failed, 3 a node could not be started, 130 Ctrl-C.',
].join('\n');

export function parseTwinArgs(argv: readonly string[]): TwinArgs {
  try {
    const { values } = parseArgs({
      args: [...argv],
      options: OPTIONS,
      strict: true,
      allowPositionals: false,
    });
    if (values.help) return { kind: 'help' };
    return { kind: 'run', once: values.once, fileA: values['env-a'], fileB: values['env-b'] };
  } catch (error) {
    return { kind: 'mistake', message: error instanceof Error ? error.message : String(error) };
  }
}

const OPTIONS = {
  once: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
  'env-a': { type: 'string', default: '.env.nodeA' },
  'env-b': { type: 'string', default: '.env.nodeB' },
} as const;

/** Thrown if the script cannot use a `.env` file. The message names the file and the setting. */
export class SettingsError extends Error {
  readonly code = 'twin_settings';
}

/** The settings of the two nodes, which are called A and B. */
export interface TwinSettings {
  readonly a: NodeSettings;
  readonly b: NodeSettings;
  /** The file with the secret key that the nodes share, or null if the `.env` files contain the key itself. */
  readonly keyFile: string | null;
}

export interface NodeSettings {
  readonly name: string;
  /** The path of the node's `.env` file. */
  readonly file: string;
  readonly httpPort: number;
  /** All ports on which the node will listen. */
  readonly ports: readonly PortSetting[];
  /** The path of the node's log file, or null if the node writes no log file. */
  readonly logFile: string | null;
}

interface PortSetting {
  /** The environment variable that sets the port. */
  readonly variable: string;
  readonly host: string;
  readonly port: number;
}

interface EnvFile {
  readonly file: string;
  readonly text: string;
}

/**
 * Parses both `.env` files, and checks that the two nodes can run together on one machine. The nodes validate all other
 * settings themselves.
 *
 * @throws SettingsError if the files conflict, or if a port is invalid
 */
export function parseTwinSettings(fileA: EnvFile, fileB: EnvFile): TwinSettings {
  const envA = dotenv.parse(fileA.text);
  const envB = dotenv.parse(fileB.text);

  if (envB['AETHEL_P2P_BOOTSTRAP'] !== undefined) {
    throw new SettingsError(
      `${fileB.file} must not set AETHEL_P2P_BOOTSTRAP, because this script sets it to node A's address`,
    );
  }

  const keyFile = envA['AETHEL_CLUSTER_KEY_FILE'] ?? null;
  if (keyFile !== (envB['AETHEL_CLUSTER_KEY_FILE'] ?? null)) {
    throw new SettingsError(`${fileA.file} and ${fileB.file} must name the same AETHEL_CLUSTER_KEY_FILE`);
  }

  const nodeA = parseNodeSettings(fileA.file, 'nodeA', envA);
  const nodeB = parseNodeSettings(fileB.file, 'nodeB', envB);

  for (const { variable, port } of nodeB.ports) {
    const conflict = nodeA.ports.find((other) => other.port === port);
    if (conflict !== undefined) {
      throw new SettingsError(
        `port ${port} is both ${conflict.variable} of ${nodeA.file} and ${variable} of ${nodeB.file}`,
      );
    }
  }
  return { a: nodeA, b: nodeB, keyFile };
}

function parseNodeSettings(file: string, defaultName: string, env: NodeJS.Dict<string>): NodeSettings {
  const httpHost = env['AETHEL_HTTP_HOST'] ?? '127.0.0.1';
  const httpPort = parsePort(file, 'AETHEL_HTTP_PORT', env['AETHEL_HTTP_PORT'] ?? '');
  const ports: PortSetting[] = [{ variable: 'AETHEL_HTTP_PORT', host: httpHost, port: httpPort }];

  // The peer-to-peer transport listens on a libp2p address, such as /ip4/127.0.0.1/tcp/4001.
  const p2pAddressMatch = /^\/ip4\/([^/]+)\/tcp\/([0-9]+)/.exec(env['AETHEL_P2P_LISTEN'] ?? '');
  if (p2pAddressMatch !== null) {
    const [, p2pHost = '', p2pPort = ''] = p2pAddressMatch;
    ports.push({
      variable: 'AETHEL_P2P_LISTEN',
      host: p2pHost,
      port: parsePort(file, 'AETHEL_P2P_LISTEN', p2pPort),
    });
  }

  const { AETHEL_NODE_NAME: name = defaultName, AETHEL_LOG_FILE: logFile = null } = env;
  return { name, file, httpPort, ports, logFile };
}

function parsePort(file: string, variable: string, text: string): number {
  const port = Number(text);
  const isValid = /^[0-9]{1,5}$/.test(text) && port >= 1 && port <= 65_535;
  if (!isValid)
    throw new SettingsError(`${file}: ${variable} must name a port from 1 to 65535, but has "${text}"`);
  return port;
}

/**
 * Chooses the libp2p address at which node B connects to node A, and prefers a loopback address. The result ends with
 * A's peer id, so that no other process can pose as node A.
 *
 * @param listenAddresses the addresses on which node A listens
 * @returns the address, or null if node A listens on no IPv4 address
 */
export function chooseBootstrapAddress(peerId: string, listenAddresses: readonly string[]): string | null {
  const addressesWithoutPeerId = listenAddresses.map((address) => address.replace(/\/p2p\/[^/]+$/, ''));
  const loopbackAddress = addressesWithoutPeerId.find((address) => address.startsWith('/ip4/127.'));
  const chosenAddress =
    loopbackAddress ?? addressesWithoutPeerId.find((address) => address.startsWith('/ip4/'));
  return chosenAddress === undefined ? null : `${chosenAddress}/p2p/${peerId}`;
}

/** Returns the base URL of the node's HTTP API. */
export function getNodeUrl(node: NodeSettings): string {
  return `http://127.0.0.1:${node.httpPort}`;
}
