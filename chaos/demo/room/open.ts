/** Starts the ledger and the control room on a running cluster, and keeps them open until the signal. */
import { randomBytes } from 'node:crypto';
import type { PageFiles } from '../../../dashboard/build.ts';
import type { Cluster } from '../../faults/cluster.ts';
import type { Death } from '../../kernel/cluster.ts';
import { Ledger } from '../../lattice/ledger/sites.ts';
import type { DemoWords } from '../demo-words.ts';
import { Feed } from './feed.ts';
import { layoutOf, LEDGER_NODES_MIN } from './layout.ts';
import { ISSUED } from './payers.ts';
import { Room } from './room.ts';
import type { RoomModules } from './room.ts';
import { listenOn, roomApp } from './server.ts';
import type { TourPace } from './tour.ts';

export interface RoomSite {
  readonly cluster: Cluster;
  /** the zone of each node; empty: no zones */
  readonly zones: readonly string[];
  readonly page: PageFiles;
  /** null: the usual one, or one of the next that is free */
  readonly port: number | null;
  /** the interface to listen on: 127.0.0.1, except in a container, whose port is published on the host's 127.0.0.1 */
  readonly host: string;
  /** names under which a browser may reach it, besides those of loopback */
  readonly allowedHosts: readonly string[];
  readonly words: DemoWords;
  readonly tell: (line: string) => void;
  readonly pace?: TourPace;
}

const PORT = 7000;
const PORTS_TRIED = 20;

/** Resolves after the signal. Throws if no port is free. */
export async function openRoom(site: RoomSite, signal: AbortSignal): Promise<void> {
  const { cluster, zones, words, tell } = site;
  if (cluster.nodes.length < LEDGER_NODES_MIN) throw new Error(words.tooFewNodes);
  const layout = layoutOf(
    cluster.nodes.map(({ name }) => name),
    zones,
  );
  const died = ({ node, said }: Death): void => tell(words.broken(`${node}: ${said}`));
  const ledger = await Ledger.start({ cluster, sites: layout.sites, issued: ISSUED, signal, died });
  try {
    await serve(site, { cluster, ledger, layout }, signal);
  } finally {
    await ledger.close();
  }
}

async function serve(site: RoomSite, modules: RoomModules, signal: AbortSignal): Promise<void> {
  const { page, words, tell } = site;
  const token = randomBytes(24).toString('base64url');
  const feed: Feed = new Feed(() => room.view);
  const room = new Room(
    modules,
    (event) => feed.append(event),
    site.pace === undefined ? {} : { pace: site.pace },
  );
  const app = roomApp({ page, feed, desk: room }, { token, hosts: site.allowedHosts });
  const ports = site.port === null ? Array.from({ length: PORTS_TRIED }, (_, i) => PORT + i) : [site.port];
  const server = await listenOn(app, site.host, ports);
  try {
    if (site.port === null && server.port !== PORT) tell(words.portTaken(PORT, server.port));
    tell(words.open(`http://127.0.0.1:${server.port}`));
    const { directory, processes } = modules.ledger;
    tell(words.ledger(directory));
    for (const { site: name, url } of processes)
      tell(`  ${name}  curl ${url}/accounts -H "Authorization: Bearer $(cat ${directory}/token)"`);
    await room.run(signal);
  } finally {
    feed.close();
    await server.close();
  }
}
