/**
 * All network faults in force in the nodes' namespaces. Three things need to know all of them: renewing the leases,
 * without which the rules expire; loading the rules again after a node has restarted, since a restart makes a new
 * namespace and may change addresses; and the matrix of probes, which must find exactly what all faults together
 * intend.
 */
import { say } from '../../kernel/messages/message.ts';
import { FaultError } from '../../kernel/fault.ts';
import type { Check, Injected } from '../../kernel/fault.ts';
import { checkMatrix, type Cell } from '../matrix.ts';
import { renderRenewal, renderTable, TABLE_PREFIX } from './nft.ts';
import type { Block, Listing } from './nft.ts';
import { Serial } from '../../kernel/serial.ts';
import type { Endpoint, Reach, Sidecar } from './sidecar.ts';

export interface RuledNode {
  readonly name: string;
  readonly state: string;
  /** its address in the lab's network; never cached, since a restart may change it */
  readonly address: string;
  /** its addresses by network name, for a node that may be in several networks or share none with a peer */
  readonly networks?: ReadonlyMap<string, readonly string[]>;
  /** the ports on which it listens */
  readonly ports: readonly number[];
  /** Some of its ports may be closed. A refused connection then also shows that packets pass */
  readonly mayRefuse?: boolean;
  readonly sidecar: Sidecar;
  /** Runs a bash script in the node's own container, as its user. @returns what it printed */
  inside(script: string): Promise<string>;
}

/** The addresses at which `other` can reach `node`. */
export function addressesOf(node: RuledNode, other: RuledNode): readonly string[] {
  if (node.networks === undefined) return [node.address];
  return [...node.networks].flatMap(([name, addresses]) =>
    other.networks?.has(name) === true ? addresses : [],
  );
}

export interface Demand {
  /** the rules that the node's namespace needs now; null: none */
  blockOf(node: RuledNode, running: readonly RuledNode[]): Block | null;
  /** the probe results that this fault allows for the pair; null: it does not affect the pair */
  reachOf(from: string, to: string, port: number): readonly Reach[] | null;
}

/** A lease survives two late renewals. When the lab is dead, the rules expire with it. */
const LEASE_SECONDS = 45;
const RENEW_EVERY_MS = 15_000;

export class NetworkRules {
  readonly #nodes: () => readonly RuledNode[];
  readonly #active = new Map<Demand, Enforced>();
  /** pending `reassert` calls: restarted nodes whose new namespace does not have all rules yet */
  readonly #coming = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | null = null;
  #count = 0;

  readonly #renewEveryMs: number;

  constructor(nodes: () => readonly RuledNode[], renewEveryMs = RENEW_EVERY_MS) {
    this.#nodes = nodes;
    this.#renewEveryMs = renewEveryMs;
  }

  /** the nodes that have a namespace, including frozen ones */
  get running(): readonly RuledNode[] {
    return this.#nodes().filter(({ state }) => state !== 'stopped');
  }

  /** What `enforce` would load, by node. */
  plan(demand: Demand): readonly { readonly node: string; readonly script: string }[] {
    const table = `${TABLE_PREFIX}_${this.#count + 1}`;
    return this.#blocks(demand).flatMap(({ node, block }) => [
      { node: node.name, script: renderTable(table, block, LEASE_SECONDS) },
    ]);
  }

  async enforce(demand: Demand): Promise<Injected> {
    this.#count += 1;
    const enforced = new Enforced(`${TABLE_PREFIX}_${this.#count}`);
    this.#active.set(demand, enforced);
    this.#timer ??= setInterval(() => void this.#renew(), this.#renewEveryMs).unref();
    const times = await enforced.serial.run(() => this.#load(enforced, this.#blocks(demand)));
    if (times.length === 0) throw new FaultError('it is in force nowhere: no node that it concerns runs');
    return { beganAt: Math.min(...times), completeAt: Math.max(...times) };
  }

  /**
   * Removes the fault's rules, and checks that they are gone.
   * @returns when the last rule was removed, which is when recovery can begin. Throws FaultError.
   */
  async withdraw(demand: Demand): Promise<number> {
    const enforced = this.#active.get(demand);
    if (enforced === undefined) return Date.now();
    return enforced.serial.run(async () => {
      const lifted = await Promise.allSettled(
        this.running.map((node) =>
          within(node, async (sidecar) => {
            const at = await sidecar.unload(enforced.table);
            if (enforced.rendered.get(node.name)?.kind === 'delay') await sidecar.endDelay(enforced.table);
            return at;
          }),
        ),
      );
      const times = lifted.flatMap((result) => {
        if (result.status === 'rejected')
          throw new FaultError('a rule could not be lifted', { cause: result.reason });
        return result.value ?? [];
      });
      this.#active.delete(demand);
      if (this.#active.size === 0) this.close();
      return times.length === 0 ? Date.now() : Math.max(...times);
    });
  }

  /** Removes all rules, for a cluster that outlives the lab. A rule that cannot be removed expires with its lease. */
  async withdrawAll(): Promise<void> {
    await Promise.allSettled([...this.#active.keys()].map((demand) => this.withdraw(demand)));
    this.close();
  }

  /** The fault's current rules and total counts, by node. Waits for restarted nodes to get their rules first. */
  async read(demand: Demand): Promise<readonly Standing[]> {
    const enforced = this.#active.get(demand);
    if (enforced === undefined) return [];
    for (;;) {
      // oxlint-disable-next-line no-await-in-loop -- one look after the other; it ends when no more nodes come
      const standings = await this.#look(demand, enforced);
      if (this.#coming.size === 0) return standings;
      // oxlint-disable-next-line no-await-in-loop -- as above
      await Promise.allSettled(this.#coming);
    }
  }

  async #look(demand: Demand, enforced: Enforced): Promise<readonly Standing[]> {
    return enforced.serial.run(async () => {
      const standings = await Promise.all(
        this.#blocks(demand).map(({ node, block }) =>
          within(node, async (sidecar) => {
            const listing = await sidecar.table(enforced.table);
            enforced.note(node.name, sidecar, listing);
            const rendered = enforced.rendered.get(node.name) ?? null;
            const delayed = block.kind === 'delay' ? await sidecar.delayed(enforced.table) : 0;
            return { node, block, rendered, listing, delayed, stopped: enforced.stopped(node.name) };
          }),
        ),
      );
      return standings.filter((standing) => standing !== null);
    });
  }

  /** Events while the fault was in force: expired leases and restarted nodes. */
  historyOf(demand: Demand): readonly Check[] {
    return this.#active.get(demand)?.history ?? [];
  }

  /** Reloads all rules. Call it as soon as a node has a new namespace. @param sinceMs when the node started */
  async reassert(name: string, sinceMs: number): Promise<void> {
    const coming = this.#reassert(name, sinceMs);
    this.#coming.add(coming);
    try {
      await coming;
    } finally {
      this.#coming.delete(coming);
    }
  }

  async #reassert(name: string, sinceMs: number): Promise<void> {
    for (const [demand, enforced] of this.#active) {
      await enforced.serial.run(async () => {
        if (this.#active.get(demand) !== enforced) return;
        const blocks = this.#blocks(demand);
        const old = blocks.filter(({ node }) => node.name !== name);
        await Promise.all(
          old.map(({ node }) =>
            within(node, async (sidecar) =>
              enforced.note(node.name, sidecar, await sidecar.table(enforced.table)),
            ),
          ),
        );
        await this.#load(enforced, blocks);
        enforced.history.push({
          claim: say('evidence.rules-again', { node: name, ms: Date.now() - sinceMs }),
          holds: true,
        });
      });
    }
  }

  /** Every node probes every other on all ports. The results must match what the active faults allow together. */
  matrix(): Promise<Check> {
    return checkMatrix(
      async () => (await Promise.all(this.running.map((from) => this.#row(from)))).flat(),
      say('evidence.every-port'),
    );
  }

  /**
   * These nodes dial all running others on all ports, so that a fault on a silent link has something to drop. The
   * outcome does not matter.
   */
  async knock(names: readonly string[]): Promise<void> {
    const { running } = this;
    await Promise.all(
      running
        .filter(({ name }) => names.includes(name))
        .map((from) => within(from, (sidecar) => sidecar.probe(targetsOf(from, running)))),
    );
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  async #row(from: RuledNode): Promise<readonly Cell[]> {
    const targets = targetsOf(from, this.running);
    const reaches = await from.sidecar.probe(targets);
    return targets.map(({ to, port }, i) => {
      const reach = reaches[i] ?? 'refused';
      const wanted = this.#wanted(from.name, to, port);
      return {
        isAsWanted: wanted.includes(reach),
        found: `${from.name}→${to}:${port} ${reach}, not ${wanted.join(' or ')}`,
      };
    });
  }

  #wanted(from: string, to: string, port: number): readonly Reach[] {
    const touched = [...this.#active.keys()].flatMap((demand) => {
      const reach = demand.reachOf(from, to, port);
      return reach === null ? [] : [reach];
    });
    // A fault that closes the path overrides one that leaves it open. If several close it, any of them may act first.
    const closed = touched.filter((reach) => !reach.includes('open'));
    if (closed.length > 0) return [...new Set(closed.flat())];
    const mayRefuse = this.running.some((node) => node.name === to && node.mayRefuse === true);
    return [...new Set<Reach>(['open', ...touched.flat(), ...(mayRefuse ? (['refused'] as const) : [])])];
  }

  #blocks(demand: Demand): readonly { readonly node: RuledNode; readonly block: Block }[] {
    const { running } = this;
    return running.flatMap((node) => {
      const block = demand.blockOf(node, running);
      return block === null ? [] : [{ node, block }];
    });
  }

  async #load(
    enforced: Enforced,
    blocks: readonly { readonly node: RuledNode; readonly block: Block }[],
  ): Promise<readonly number[]> {
    const { table, rendered, namesOf } = enforced;
    const names = new Map(
      this.running.flatMap((node) => addressesOf(node, node).map((address) => [address, node.name])),
    );
    const times = await Promise.all(
      blocks.map(({ node, block }) =>
        within(node, async (sidecar) => {
          rendered.set(node.name, block);
          namesOf.set(node.name, names);
          if (block.kind === 'delay') await sidecar.delay(table, block.pairs);
          const at = await sidecar.load(renderTable(table, block, LEASE_SECONDS));
          enforced.beginAnew(node.name);
          return at;
        }),
      ),
    );
    return times.filter((at) => at !== null);
  }

  async #renew(): Promise<void> {
    for (const [demand, enforced] of this.#active) {
      await enforced.serial.run(async () => {
        if (this.#active.get(demand) !== enforced) return;
        for (const { node, block } of this.#blocks(demand)) await this.#renewOne(enforced, node, block);
      });
    }
  }

  async #renewOne(enforced: Enforced, node: RuledNode, block: Block): Promise<void> {
    try {
      await within(node, (sidecar) => sidecar.load(renderRenewal(enforced.table, LEASE_SECONDS)));
    } catch {
      enforced.history.push({ claim: say('evidence.lease', { node: node.name }), holds: false });
      await this.#load(enforced, [{ node, block }]).catch(() => undefined);
    }
  }
}

function targetsOf(
  from: RuledNode,
  running: readonly RuledNode[],
): readonly (Endpoint & { readonly to: string })[] {
  return running
    .filter((to) => to.name !== from.name)
    .flatMap((to) =>
      addressesOf(to, from).flatMap((host) => to.ports.map((port) => ({ to: to.name, host, port }))),
    );
}

/**
 * Does something in a node's namespace.
 * @returns null if the node stops meanwhile, which removes its namespace
 */
async function within<T>(node: RuledNode, work: (sidecar: Sidecar) => Promise<T>): Promise<T | null> {
  if (node.state === 'stopped') return null;
  const { sidecar } = node;
  try {
    return await work(sidecar);
  } catch (error) {
    if (node.state === 'stopped' || node.sidecar !== sidecar) return null;
    throw error;
  }
}

export interface Standing {
  readonly node: RuledNode;
  /** as it would be rendered for the nodes that run now */
  readonly block: Block;
  /** as it was last loaded, so it may name nodes that have stopped since; null: never loaded */
  readonly rendered: Block | null;
  /** null: the table is not there */
  readonly listing: Listing | null;
  /** chunks that its proxy delayed */
  readonly delayed: number;
  readonly stopped: Stopped;
}

/** The traffic that a node's rules have blocked in total, across reloads of the table. */
interface Stopped {
  /** packets, by the name of the sender */
  readonly from: ReadonlyMap<string, number>;
  /** packets per counting rule, in order; for a loss: seen, then dropped */
  readonly rules: readonly number[];
  readonly packets: number;
  readonly bytes: number;
}

/** The table of one fault and its counters over time: loading a table again resets the kernel's counters. */
class Enforced {
  readonly table: string;
  /** by node, what was loaded last */
  readonly rendered = new Map<string, Block>();
  /** by node: the owner of each address when its table was loaded; restarted nodes may swap addresses */
  readonly namesOf = new Map<string, ReadonlyMap<string, string>>();
  readonly serial = new Serial();
  readonly history: Check[] = [];
  /** by node: the counts of earlier tables, and of the current one */
  readonly #past = new Map<string, Stopped>();
  readonly #present = new Map<string, Stopped & { readonly sidecar: Sidecar }>();

  constructor(table: string) {
    this.table = table;
  }

  note(name: string, sidecar: Sidecar, listing: Listing | null): void {
    const last = this.#present.get(name);
    const now = stoppedOf(listing, this.namesOf.get(name) ?? new Map<string, string>());
    // A lower count or a new namespace means that the counters were reset.
    if (last !== undefined && (last.sidecar !== sidecar || now.packets < last.packets))
      this.#past.set(name, sum(this.#past.get(name) ?? NOTHING, last));
    this.#present.set(name, { ...now, sidecar });
  }

  /** Moves the node's current counts to the past ones, after its table was reloaded. */
  beginAnew(name: string): void {
    this.#past.set(name, this.stopped(name));
    this.#present.delete(name);
  }

  stopped(name: string): Stopped {
    return sum(this.#past.get(name) ?? NOTHING, this.#present.get(name) ?? NOTHING);
  }
}

const NOTHING: Stopped = { from: new Map(), rules: [], packets: 0, bytes: 0 };

function stoppedOf(listing: Listing | null, names: ReadonlyMap<string, string>): Stopped {
  if (listing === null) return NOTHING;
  const from = new Map<string, number>();
  for (const { peer, packets } of listing.pairs) {
    const name = names.get(peer);
    if (name !== undefined) from.set(name, (from.get(name) ?? 0) + packets);
  }
  const counters = [...listing.chains.values()].flat().filter((counter) => counter !== null);
  // For a loss, the first counter is all packets seen, so skip it. A rate limit has one counter per direction.
  const stopping = [...listing.pairs, ...(listing.chains.has('lossy') ? counters.slice(1) : counters)];
  return {
    from,
    rules: counters.map(({ packets }) => packets),
    packets: stopping.reduce((all, { packets }) => all + packets, 0),
    bytes: stopping.reduce((all, { bytes }) => all + bytes, 0),
  };
}

function sum(a: Stopped, b: Stopped): Stopped {
  const names = new Set([...a.from.keys(), ...b.from.keys()]);
  const longer = a.rules.length > b.rules.length ? a.rules : b.rules;
  return {
    from: new Map([...names].map((name) => [name, (a.from.get(name) ?? 0) + (b.from.get(name) ?? 0)])),
    rules: longer.map((_, i) => (a.rules[i] ?? 0) + (b.rules[i] ?? 0)),
    packets: a.packets + b.packets,
    bytes: a.bytes + b.bytes,
  };
}
