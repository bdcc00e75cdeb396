/**
 * A node inside another program:
 *
 *     import { createNode } from 'aethel-lattice';
 *     const node = await createNode({ AETHEL_CLUSTER_KEY_FILE: 'cluster.key', AETHEL_STATE_DIR: 'state' });
 *     await fetch(`${node.url}/api/lattice/state/hello`);
 *     await node.stop();
 *
 * It takes its settings (docs/reference/settings.md) from here only, not from the environment, and handles no signals.
 * Once it has stopped, another one can be created for the same state directory.
 */
import { DEFAULT_ENV_FILE, loadConfig } from './config/config.ts';
import { disk } from './config/exposure.ts';
import { assembleNode } from './app/assemble.ts';
import { HttpServer } from './http/server/server.ts';
import { createLogger } from './observe/logger.ts';

/** Keyed by variable name, such as `AETHEL_HTTP_PORT`. The cluster's key is required. */
export type NodeSettings = Readonly<Record<`AETHEL_${string}`, string>>;

export interface LatticeNode {
  /** base URL of its HTTP API, without a trailing slash */
  readonly url: string;
  readonly peerId: string;
  /** Resolves when everything acknowledged is on disk and the node is gone, within five seconds. */
  stop(): Promise<void>;
}

/** The host program's `.env` file is not meant for this node, so it is not read. */
function read(path: string): Uint8Array {
  if (path === DEFAULT_ENV_FILE) throw Object.assign(new Error('not read'), { code: 'ENOENT' });
  return disk.read(path);
}

/** @throws ConfigError for a wrong setting, and errors of the store and of the network when it cannot start */
export async function createNode(settings: NodeSettings): Promise<LatticeNode> {
  const config = loadConfig(settings, { ...disk, read });
  const server = new HttpServer(config.http);
  await server.secure(config.tls);
  await server.listen();
  const logger = createLogger({ ...config.log, node: config.nodeName });
  try {
    const node = await assembleNode(config, {
      logger,
      server,
      end: () => void stop(),
      settings: { config, failure: null, unapplied: [] },
      secretFiles: [],
      fileVersions: new Map(),
      onSecretChange: () => undefined,
    });
    let stopping: Promise<void> | null = null;
    const stop = (): Promise<void> => (stopping ??= node.stop().then(() => logger.close()));
    await node.start();
    const host = config.http.host.includes(':') ? `[${config.http.host}]` : config.http.host;
    return { url: `http://${host}:${server.port}`, peerId: node.peerId, stop };
  } catch (error) {
    await server.close();
    await logger.close();
    throw error;
  }
}
