/** Starts the ledger and the control room on a running cluster, and keeps them open until the signal. */
import { randomBytes } from 'node:crypto';
import type { PageFiles } from '../build.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import { errorMessage, History, LAB } from '../../chaos/plugin.ts';
import type { Death } from '../../chaos/plugin.ts';
import { Ledger } from '../../chaos/lattice/ledger/sites.ts';
import type { DemoWords } from './demo-words.ts';
import { Feed } from './feed.ts';
import { recordHistory } from './history-file.ts';
import { layoutOf, LEDGER_NODES_MIN } from './layout.ts';
import { ISSUED } from './payers.ts';
import { Room } from './room.ts';
import type { RoomModules } from './room.ts';
import { listenOn, roomApp } from './server.ts';

export interface RoomSetup {
  readonly cluster: RealCluster;
  /** the zone of each node; empty: no zones */
  readonly zones: readonly string[];
  readonly words: DemoWords;
  readonly print: (line: string) => void;
}

export interface PageOptions extends Pick<RoomSetup, 'words' | 'print'> {
  readonly page: PageFiles;
  /** null: the usual one, or one of the next that is free */
  readonly port: number | null;
  /** the interface to listen on: 127.0.0.1, except in a container, whose port is published on the host's 127.0.0.1 */
  readonly host: string;
  /** names under which a browser may reach it, besides those of loopback */
  readonly allowedHosts: readonly string[];
}

const PORT = 7000;
const PORTS_TRIED = 20;

/** Begins the session's history, and runs a ledger on the cluster until `use` ends. */
export async function withLedger<T>(
  setup: RoomSetup,
  signal: AbortSignal,
  use: (modules: RoomModules) => Promise<T>,
): Promise<T> {
  const { cluster, zones, words, print } = setup;
  if (cluster.nodes.length < LEDGER_NODES_MIN) throw new Error(words.tooFewNodes);
  const { runId, backend } = cluster;
  const nodes = cluster.nodes.map(({ name }) => name);
  const layout = layoutOf(nodes, zones);
  const history = new History(null);
  const failed = (error: unknown): void => print(words.broken(errorMessage(error)));
  print(words.history(recordHistory(history, `chaos-results/${runId}`, failed)));
  history.add(LAB.run.op({ version: 2, runId, scenario: 'control-room', backend, seed: 0, nodes }), 0);
  const died = ({ node, said }: Death): void => print(words.broken(`${node}: ${said}`));
  const ledger = await Ledger.start({ cluster, sites: layout.sites, issued: ISSUED, signal, died });
  try {
    return await use({ cluster, ledger, layout, history });
  } finally {
    await ledger.close();
  }
}

/** Serves the page. Resolves after the signal. Throws if no port is free. */
export async function openRoom(
  modules: RoomModules,
  options: PageOptions,
  signal: AbortSignal,
): Promise<void> {
  const { page, words, print } = options;
  const token = randomBytes(24).toString('base64url');
  const feed: Feed = new Feed(() => room.view);
  const room = new Room(modules, (event) => feed.append(event));
  const app = roomApp({ page, feed, handlers: room }, { token, hosts: options.allowedHosts });
  const ports =
    options.port === null ? Array.from({ length: PORTS_TRIED }, (_, i) => PORT + i) : [options.port];
  const server = await listenOn(app, options.host, ports);
  try {
    if (options.port === null && server.port !== PORT) print(words.portTaken(PORT, server.port));
    print(words.open(`http://127.0.0.1:${server.port}`));
    const { directory, processes } = modules.ledger;
    print(words.ledger(directory));
    for (const { site: name, url } of processes)
      print(`  ${name}  curl ${url}/accounts -H "Authorization: Bearer $(cat ${directory}/token)"`);
    await room.run(signal);
  } finally {
    feed.close();
    await server.close();
  }
}
