/**
 * All links of a process cluster, and the conditions that faults impose on them. The matrix dials through every
 * proxy as a node would, and must find exactly what all faults together intend.
 */
import net from 'node:net';
import { checkProbeMatrix } from 'aethel-chaos/plugin';
import type { EvidenceCheck, LinkCondition, ProbeReach, TcpProxy } from 'aethel-chaos/plugin';
import type { Lung } from '../lungs.ts';

/** The path that `from` uses to dial `to` over one lung. */
export interface Link {
  readonly from: string;
  readonly to: string;
  readonly lung: Lung;
  readonly proxy: TcpProxy;
}

/** What a fault demands of a link; null: nothing. Asked once per link and fault. */
export type Demand = (link: Link) => LinkCondition | null;

/** A node on loopback answers within milliseconds. */
const PROBE_MS = 700;

export class Links {
  readonly #links: () => readonly Link[];
  readonly #isRunning: (name: string) => boolean;
  readonly #active = new Map<Demand, Map<Link, LinkCondition>>();

  constructor(links: () => readonly Link[], isRunning: (name: string) => boolean) {
    this.#links = links;
    this.#isRunning = isRunning;
  }

  get all(): readonly Link[] {
    return this.#links();
  }

  /** The links that a demand concerns, and how. */
  plan(demand: Demand): readonly { readonly link: Link; readonly condition: LinkCondition }[] {
    return this.#links().flatMap((link) => {
      const condition = demand(link);
      return condition === null ? [] : [{ link, condition }];
    });
  }

  impose(demand: Demand): readonly Link[] {
    const imposed = new Map(this.plan(demand).map(({ link, condition }) => [link, condition] as const));
    this.#active.set(demand, imposed);
    for (const [link, condition] of imposed) link.proxy.impose(condition);
    return [...imposed.keys()];
  }

  /** Applies the active faults to a new link. */
  welcome(link: Link): void {
    for (const [demand, imposed] of this.#active) {
      const condition = demand(link);
      if (condition === null) continue;
      imposed.set(link, condition);
      link.proxy.impose(condition);
    }
  }

  lift(demand: Demand): void {
    for (const [link, condition] of this.#active.get(demand) ?? []) link.proxy.lift(condition);
    this.#active.delete(demand);
  }

  isInForce(demand: Demand): boolean {
    return this.#active.has(demand) && this.#isAsIntended;
  }

  isGone(demand: Demand): boolean {
    return !this.#active.has(demand) && this.#isAsIntended;
  }

  /** Whether both ends run. */
  isAwake({ from, to }: Link): boolean {
    return this.#isRunning(from) && this.#isRunning(to);
  }

  /** Every running node is dialled by every other over both lungs, through their proxies. */
  matrix(): Promise<EvidenceCheck> {
    return checkProbeMatrix(async () => {
      const links = this.#links().filter((link) => this.isAwake(link));
      return Promise.all(
        links.map(async (link) => {
          const wanted = wantedOf(this.#intendedOf(link));
          const reach = await probe(link);
          const found = `${link.from}→${link.to} ${link.lung} ${reach}, not ${wanted}`;
          return { isAsWanted: reach === wanted, found };
        }),
      );
    }, 'every ordered pair, every lung');
  }

  /** Dials through these links, so that a fault on a silent link has something to drop. The outcome does not matter. */
  async dial(links: readonly Link[]): Promise<void> {
    await Promise.all(links.filter((link) => this.isAwake(link)).map((link) => probe(link)));
  }

  /** Every proxy holds what the faults in force demand of it, and nothing else. */
  get #isAsIntended(): boolean {
    return this.#links().every((link) => {
      const intended = new Set(this.#intendedOf(link));
      const { conditions } = link.proxy;
      return conditions.length === intended.size && conditions.every((one) => intended.has(one));
    });
  }

  #intendedOf(link: Link): readonly LinkCondition[] {
    return [...this.#active.values()].flatMap((imposed) => imposed.get(link) ?? []);
  }
}

function wantedOf(conditions: readonly LinkCondition[]): ProbeReach {
  if (conditions.some(({ reset }) => reset)) return 'refused';
  return conditions.some(({ silence }) => silence !== undefined) ? 'silent' : 'open';
}

/** Dials through the link's proxy. A libp2p listener sends first; an HTTP server needs a request. */
function probe({ proxy, lung }: Link): Promise<ProbeReach> {
  return new Promise((resolve) => {
    const socket = net.connect({ host: '127.0.0.1', port: proxy.port });
    const settle = (reach: ProbeReach): void => {
      socket.destroy();
      resolve(reach);
    };
    socket.setTimeout(PROBE_MS, () => settle('silent'));
    socket.once('connect', () => {
      if (lung === 'http') socket.write('GET /health HTTP/1.0\r\n\r\n');
    });
    socket.once('data', () => settle('open'));
    socket.once('error', () => settle('refused'));
    socket.once('close', () => settle('refused'));
  });
}
