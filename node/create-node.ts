/**
 * The entry point for running a node inside another program:
 *
 *     import { createNode } from 'aethel-lattice';
 *     const node = await createNode({ AETHEL_CLUSTER_KEY_FILE: 'cluster.key', AETHEL_STATE_DIR: 'state' });
 *     await fetch(`${node.url}/api/lattice/state/hello`, { headers: { authorization: `Bearer ${node.apiToken}` } });
 *     await node.stop();
 *
 * Such a node takes its settings (docs/reference/settings.md) only from the argument of `createNode`. It ignores the
 * environment variables, and handles no signals. After it has stopped, a new node can use the same state directory.
 */
import { DEFAULT_ENV_FILE, loadConfig } from './config/config.ts';
import { realFileSystem } from './config/exposure.ts';
import { assembleNode } from './app/node-assembly.ts';
import { HttpServer } from './http/server/server.ts';
import { createLogger } from './observe/logger.ts';

/** A node's settings, keyed by their variable names, such as `AETHEL_HTTP_PORT`. The cluster key is required. */
export type NodeSettings = Readonly<Record<`AETHEL_${string}`, string>>;

/** A running node. */
export interface LatticeNode {
  /** The base URL of the node's HTTP API, without a trailing slash. */
  readonly url: string;
  /** The id by which the other members of the cluster know this node. */
  readonly peerId: string;
  /**
   * The bearer token with full access to the API: the configured token, or else the token that the node has created.
   * It is null if the node has only a file of tokens, or no token because of `AETHEL_API_INSECURE`.
   */
  readonly apiToken: string | null;
  /** Stops the node. Resolves within five seconds, once all acknowledged writes are on disk and the node has ended. */
  stop(): Promise<void>;
}

/**
 * Creates a node and starts it.
 *
 * @throws ConfigError if a setting is invalid. If the node cannot open its store or listen on its port, the error of
 *   the store or of the network is thrown.
 */
export async function createNode(settings: NodeSettings): Promise<LatticeNode> {
  const config = loadConfig(settings, { ...realFileSystem, read: readUnlessEnvFile });
  const server = new HttpServer(config.http);
  await server.enableTls(config.tls);
  await server.listen();
  const logger = createLogger({ ...config.log, node: config.nodeName });

  try {
    const node = await assembleNode(config, {
      logger,
      server,
      // The node calls this after it has left the cluster, by which time `stop` has been defined below.
      shutDown: () => {
        void stop();
      },
      // The remaining options support reloading the settings. An embedded node never reloads them, so it watches no
      // files.
      settings: { config, failure: null, namesNeedingRestart: [] },
      secretPathGetters: [],
      fileVersions: new Map(),
      onSecretChange: () => undefined,
    });

    // Repeated calls of `stop` share one shutdown.
    let shutdown: Promise<void> | null = null;
    const stop = (): Promise<void> => {
      shutdown ??= node.stop().then(() => logger.close());
      return shutdown;
    };

    await node.start();
    return {
      url: formatBaseUrl(config.http.host, server.port),
      peerId: node.peerId,
      apiToken: node.getApiToken(),
      stop,
    };
  } catch (error) {
    await server.close();
    await logger.close();
    throw error;
  }
}

/** Reads a file, but reports `.env` as missing, because that file belongs to the host program and not to the node. */
function readUnlessEnvFile(path: string): Uint8Array {
  if (path === DEFAULT_ENV_FILE) throw Object.assign(new Error('not read'), { code: 'ENOENT' });
  return realFileSystem.read(path);
}

function formatBaseUrl(host: string, port: number): string {
  const isIpv6Address = host.includes(':');
  const urlHost = isIpv6Address ? `[${host}]` : host;
  return `http://${urlHost}:${port}`;
}
