/**
 * Implements `npm run twin`, which runs a cluster of two nodes on this machine. Node A starts first. The script reads
 * A's peer-to-peer (P2P) address from A's HTTP API, and starts node B with that address. It prints the start-up logs of
 * both nodes, and then a status line every few seconds, until Ctrl-C stops both nodes. With `--once`, the script
 * instead checks that the nodes replicate a write, and exits.
 *
 * The folder twin/ contains the helpers: settings.ts reads the configuration, node-process.ts controls a node's
 * process, and replication-check.ts implements `--once`.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { HttpNodeClient } from '../gate/cluster/client.ts';
import { poll } from '../chaos/core/util/poll.ts';
import { listenForInterrupts } from '../chaos/core/util/interrupt.ts';
import { createEmptyClusterView, reduceClusterView, listDistinctRoots } from '../demo/cluster-view.ts';
import type { ClusterView } from '../demo/cluster-view.ts';
import { IdentityResponse } from '../node/http/schemas.ts';
import { NodeProcess, NodeEndedError } from './twin/node-process.ts';
import { checkReplication } from './twin/replication-check.ts';
import {
  chooseBootstrapAddress,
  parseTwinArgs,
  parseTwinSettings,
  SettingsError,
  TWIN_HELP,
  getNodeUrl,
} from './twin/settings.ts';
import type { NodeSettings, TwinArgs, TwinSettings } from './twin/settings.ts';

/** The root directory of the repository. */
const REPOSITORY_ROOT = fileURLToPath(new URL('..', import.meta.url));
const EXIT_FAILED = 1;
const EXIT_NOT_STARTED = 3;
/**
 * How long the script waits for a node to start. A start normally takes two seconds, but can take a minute on a busy
 * machine.
 */
const START_TIMEOUT_MS = 120_000;
const START_POLL_INTERVAL_MS = 50;
const STATUS_INTERVAL_MS = 3000;
const REQUEST_TIMEOUT_MS = 1000;
/** How many of a node's last log lines are shown if the node exits while it starts. */
const MAX_RECENT_LOG_LINES = 20;
/** How many hex digits of a Merkle root (the hash of a node's whole state) are printed. */
const SHORT_ROOT_LENGTH = 8;

async function main(args: TwinArgs): Promise<number> {
  switch (args.kind) {
    case 'help':
      console.log(TWIN_HELP);
      return 0;
    case 'mistake':
      console.error(`${args.message}\n\n${TWIN_HELP}`);
      return EXIT_NOT_STARTED;
    case 'run':
      return runTwin(args);
  }
}

/** Starts both nodes, and stops them again however the run ends. Returns the script's exit code. */
async function runTwin(args: Extract<TwinArgs, { kind: 'run' }>): Promise<number> {
  const interrupt = listenForInterrupts();
  const children: NodeProcess[] = [];

  try {
    const settings = parseTwinSettings(readEnvFile(args.fileA), readEnvFile(args.fileB));
    await checkPortsAreFree([settings.a, settings.b]);
    if (settings.keyFile !== null) await ensureClusterKey(settings.keyFile);
    await startBothNodes(settings, children, interrupt.signal);

    if (!args.once) return await printStatusUntilInterrupted(settings, children, interrupt.signal);

    const apiTokens = await Promise.all([settings.a, settings.b].map(findApiToken));
    const result = await checkReplication(settings, apiTokens, children, interrupt.signal);
    if (!result.ok) {
      console.log(`The check failed: ${result.reason}. See the logs of the nodes.`);
      return EXIT_FAILED;
    }
    console.log(
      'The check passed: both nodes use P2P, and have equal roots after a write ' +
        `(${result.root.slice(0, SHORT_ROOT_LENGTH)})`,
    );
    return 0;
  } catch (error) {
    if (interrupt.signal.aborted) return interrupt.getExitCode();
    console.error(error instanceof Error ? error.message : String(error));
    return error instanceof NodeEndedError ? EXIT_FAILED : EXIT_NOT_STARTED;
  } finally {
    await Promise.all(children.map((child) => child.stop()));
    if (children.length > 0) console.log('The nodes have stopped.');
  }
}

function readEnvFile(name: string): { readonly file: string; readonly text: string } {
  const file = path.resolve(REPOSITORY_ROOT, name);
  try {
    return { file, text: readFileSync(file, 'utf8') };
  } catch (error) {
    throw new SettingsError(
      `${file} cannot be read. Create it, or name another file with --env-a or --env-b.`,
      { cause: error },
    );
  }
}

/**
 * Creates the secret key that the nodes share. If the file already exists, the command `keygen` leaves it unchanged.
 */
async function ensureClusterKey(keyFile: string): Promise<void> {
  const keyDirectory = path.dirname(path.resolve(REPOSITORY_ROOT, keyFile));
  mkdirSync(keyDirectory, { recursive: true, mode: 0o700 });
  await NodeProcess.runCommand(REPOSITORY_ROOT, ['keygen', '--out', keyFile]);
}

/**
 * Throws a `SettingsError` if a port that the nodes need is unavailable. This check runs before any node starts,
 * because otherwise the node would exit, or the script would mistake another process on that port for the node.
 */
async function checkPortsAreFree(nodes: readonly NodeSettings[]): Promise<void> {
  for (const { file, ports } of nodes) {
    for (const { variable, host, port } of ports) {
      const server = net.createServer();
      try {
        server.listen(port, host);
        await once(server, 'listening');
      } catch (error) {
        throw new SettingsError(
          `port ${port} on ${host} (${variable} in ${path.basename(file)}) is taken or not allowed; ` +
            'stop the program that uses the port, or set another port in that file',
          { cause: error },
        );
      }

      server.close();
      await once(server, 'close');
    }
  }
}

/** Starts node A and then node B, and adds their processes to `children`. */
async function startBothNodes(
  settings: TwinSettings,
  children: NodeProcess[],
  signal: AbortSignal,
): Promise<void> {
  const { a: nodeA, b: nodeB } = settings;
  await startNode(nodeA, {}, children, signal);

  const addressOfNodeA = await waitForP2pAddress(nodeA, signal);
  const addressText = addressOfNodeA ?? `no address, because P2P is not running on ${nodeA.name}`;
  console.log(`${nodeB.name} dials ${nodeA.name} at ${addressText}`);

  const envOverrides: Record<string, string> =
    addressOfNodeA === null ? {} : { AETHEL_P2P_BOOTSTRAP: addressOfNodeA };
  await startNode(nodeB, envOverrides, children, signal);
}

/**
 * Waits for the node's P2P address, which becomes known shortly after the node's HTTP API is up.
 *
 * @returns the address, or null if P2P is disabled, has failed, or does not start in time
 */
async function waitForP2pAddress(node: NodeSettings, signal: AbortSignal): Promise<string | null> {
  const client = createClient(node);

  // `poll` retries while this function returns null, so "there will be no address" is returned as `{ address: null }`.
  const fetchAddress = async (): Promise<{ readonly address: string | null } | null> => {
    const response = await fetch(`${getNodeUrl(node)}/api/lattice/p2p/identity`, { signal });
    const identity = IdentityResponse.parse(await response.json());
    const address = chooseBootstrapAddress(identity.peer_id, identity.listen_addrs);
    if (address !== null) return { address };

    const status = await client.fetchStatus();
    // `enabled` and `error` describe the node's P2P transport.
    const isP2pStillStarting = status.enabled && status.error === null;
    return isP2pStillStarting ? null : { address: null };
  };

  try {
    const result = await poll(fetchAddress, {
      everyMs: START_POLL_INTERVAL_MS,
      budgetMs: START_TIMEOUT_MS,
      signal,
    });
    return result?.address ?? null;
  } finally {
    client.close();
  }
}

/**
 * Starts a node, adds its process to `children`, and waits until the node responds to HTTP requests.
 *
 * @throws NodeEndedError if the node exits, or does not respond in time
 */
async function startNode(
  node: NodeSettings,
  envOverrides: Readonly<Record<string, string>>,
  children: NodeProcess[],
  signal: AbortSignal,
): Promise<void> {
  const recentLogLines: string[] = [];
  const child = new NodeProcess({
    root: REPOSITORY_ROOT,
    envFile: node.file,
    env: envOverrides,
    onLine: (line) => {
      if (line.includes('[STARTUP]')) console.log(`${node.name} | ${line}`);
      recentLogLines.push(line);
      if (recentLogLines.length > MAX_RECENT_LOG_LINES) recentLogLines.shift();
    },
  });
  children.push(child);
  console.log(
    `${node.name} starts: process ${child.pid}, ${getNodeUrl(node)}, log ${node.logFile ?? 'not kept'}`,
  );

  const client = createClient(node);
  // `poll` retries while this function returns null.
  const checkServingOrExited = async (): Promise<true | null> => {
    if (child.hasExited) return true;
    const status = await client.fetchStatusIfServing();
    return status === null ? null : true;
  };
  const pollResult = await poll(checkServingOrExited, {
    everyMs: START_POLL_INTERVAL_MS,
    budgetMs: START_TIMEOUT_MS,
    signal,
  });
  client.close();

  if (child.hasExited) {
    const exitDescription = await child.exited;
    throw new NodeEndedError(`${node.name} exited with ${exitDescription}:\n${recentLogLines.join('\n')}`);
  }
  if (pollResult === null)
    throw new NodeEndedError(
      `${node.name} did not respond within ${START_TIMEOUT_MS} ms; see ${node.logFile ?? 'its log'}`,
    );
}

/** Prints a status line at regular intervals. Throws when the signal is aborted, or when a node exits. */
async function printStatusUntilInterrupted(
  settings: TwinSettings,
  children: readonly NodeProcess[],
  signal: AbortSignal,
): Promise<never> {
  const nodes = [settings.a, settings.b];
  const clients = nodes.map(createClient);

  // The view collects what is known about the nodes. `reduceClusterView` applies one event to it.
  let view = createEmptyClusterView(Date.now());
  for (const node of nodes)
    view = reduceClusterView(view, { type: 'node', at: Date.now(), node: node.name, url: getNodeUrl(node) });

  while (true) {
    signal.throwIfAborted();

    for (const [index, node] of nodes.entries()) {
      const child = children[index];
      if (child?.hasExited === true) {
        const exitDescription = await child.exited;
        throw new NodeEndedError(
          `${node.name} exited with ${exitDescription}; see ${node.logFile ?? 'its log'}`,
        );
      }

      const status = await clients[index]?.fetchStatus().catch(() => null);
      if (status) view = reduceClusterView(view, { type: 'status', at: Date.now(), node: node.name, status });
      else view = reduceClusterView(view, { type: 'reach', at: Date.now(), node: node.name, reach: 'down' });
    }

    console.log(formatStatusLine(view));
    await sleep(STATUS_INTERVAL_MS, undefined, { signal });
  }
}

/**
 * Formats a line such as `12.5 s · one root | a P2P 01234567 | b down`. The line shows the elapsed time and the number
 * of distinct Merkle roots, followed by the transport and the root of each node.
 */
function formatStatusLine(view: ClusterView): string {
  const elapsedSeconds = (view.now - view.startedAt) / 1000;
  const elapsedText = `${elapsedSeconds.toFixed(1)} s`;
  const rootCount = listDistinctRoots(view).length;
  const rootsText = rootCount === 1 ? 'one root' : `${rootCount} roots`;

  const nodeTexts = view.nodes.map(({ name, reach, said: status }) => {
    if (reach === 'down') return `${name} down`;
    if (status === null) return `${name} starting`;
    return `${name} ${status.mode} ${status.root.slice(0, SHORT_ROOT_LENGTH)}`;
  });
  return [`${elapsedText} · ${rootsText}`, ...nodeTexts].join(' | ');
}

/** Returns the API token of a node that has started, or null if the node has no token with full access. */
function findApiToken(node: NodeSettings): Promise<string | null> {
  return NodeProcess.runCommand(REPOSITORY_ROOT, ['token', 'show'], { AETHEL_ENV_FILE: node.file }).then(
    (output) => output.trim(),
    () => null,
  );
}

/** Creates a client for the node's status, which needs no token. */
function createClient(node: NodeSettings): HttpNodeClient {
  const apiToken = null;
  return new HttpNodeClient(() => getNodeUrl(node), apiToken, { timeoutMs: REQUEST_TIMEOUT_MS });
}

process.exitCode = await main(parseTwinArgs(process.argv.slice(2)));
