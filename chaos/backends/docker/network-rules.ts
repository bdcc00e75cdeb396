/**
 * All network faults in force in the nodes' namespaces. Three things need to know all of them: renewing the leases,
 * without which the rules expire; loading the rules again after a node has restarted, since a restart makes a new
 * namespace and may change addresses; and the matrix of probes, which must find exactly what all faults together
 * intend.
 */
import type { Endpoint } from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';
import type { EvidenceCheck, InjectionTimes } from '../../core/fault.ts';
import { checkProbeMatrix, type Cell } from '../matrix.ts';
import type { ProbeReach } from '../matrix.ts';
import { isTcp, numberOf } from '../../core/util/port.ts';
import type { Port } from '../../core/util/port.ts';
import { masksOf, renderRenewal, renderTable, TABLE_PREFIX } from './nft.ts';
import type { Block, NftTableListing } from './nft.ts';
import { Serial } from '../../core/util/serial.ts';
import type { Sidecar } from './sidecar.ts';

export interface RuledNode {
  readonly name: string;
  readonly serviceName: string;
  readonly state: string;
  /** its first address; never cached, since a restart may change it */
  readonly address: string;
  /** its addresses by network name, for a node that may be in several networks or share none with a peer */
  readonly networks?: ReadonlyMap<string, readonly string[]>;
  /** the IPv4 addresses of this machine in its networks */
  readonly gateways?: readonly string[];
  /** the ports on which it listens, by role */
  readonly ports: Readonly<Record<string, Port>>;
  /** the containers that use its network instead of one of their own */
  readonly sharers?: readonly Pick<RuledNode, 'ports'>[];
  /** the roles of the ports that may carry no traffic for seconds */
  readonly idlePorts?: readonly string[];
  /** Some of its ports may be closed. A refused connection then also shows that packets pass */
  readonly mayRefuse?: boolean;
  /** a container of the project that is no node of the target */
  readonly isUnlisted?: boolean;
  readonly sidecar: Sidecar;
  /** Notices an exit or a start that has just happened. */
  refresh?(): Promise<void>;
  /** Waits while its restart policy is bringing it back. */
  awaitRestart?(): Promise<void>;
}

/** The addresses at which `other` can reach `node`. */
export function addressesOf(node: RuledNode, other: RuledNode): readonly string[] {
  if (node.networks === undefined) return [node.address];
  return [...node.networks].flatMap(([name, addresses]) =>
    other.networks?.has(name) === true ? addresses : [],
  );
}

/** The ports in the node's network, each with its role. */
export function portsAt(node: RuledNode): readonly (readonly [role: string, port: Port])[] {
  return [node, ...(node.sharers ?? [])].flatMap(({ ports }) => Object.entries(ports));
}

export interface RuleRequirement {
  /** the rules that the node's namespace needs now; null: none */
  findBlock(node: RuledNode, running: readonly RuledNode[]): Block | null;
  /** the probe results that this fault allows for the pair; null: it does not affect the pair */
  findExpectedReach(from: RuledNode, to: RuledNode, port: number): readonly ProbeReach[] | null;
  /** whether it stops packets between the two, which other faults then do not see */
  cuts?(a: RuledNode, b: RuledNode): boolean;
}

/** A lease survives two late renewals. When the lab is dead, the rules expire with it. */
const LEASE_SECONDS = 45;
const RENEW_EVERY_MS = 15_000;

export class NetworkRules {
  readonly #nodes: () => readonly RuledNode[];
  readonly #active = new Map<RuleRequirement, Enforced>();
  /** pending calls of `reassert` and `keepProof` */
  readonly #pending = new Set<Promise<void>>();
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

  get areActive(): boolean {
    return this.#active.size > 0;
  }

  get hasCut(): boolean {
    return [...this.#active.keys()].some((demand) => demand.cuts !== undefined);
  }

  /** Waits for the nodes that have exited and that their restart policy is bringing back. */
  async awaitRestarts(): Promise<void> {
    await Promise.all(this.#nodes().map(async (node) => node.isUnlisted === true || node.awaitRestart?.()));
  }

  /** @param mayBeEmpty no node need have rules now. @throws FaultError */
  async enforce(demand: RuleRequirement, mayBeEmpty = false): Promise<InjectionTimes> {
    this.#count += 1;
    const enforced = new Enforced(`${TABLE_PREFIX}_${this.#count}`);
    for (const [other, { overlapping }] of this.#active) {
      overlapping.push(demand);
      enforced.overlapping.push(other);
    }
    this.#active.set(demand, enforced);
    this.#timer ??= setInterval(() => void this.#renew(), this.#renewEveryMs).unref();
    const beganAt = Date.now();
    const loaded = await enforced.serial.run(() => this.#load(enforced, this.#blocks(demand)));
    if (loaded === 0 && !mayBeEmpty)
      throw new FaultError('it is in force nowhere: no node that it concerns runs');
    return { beganAt, completeAt: Date.now() };
  }

  /**
   * Removes the fault's rules, and checks that they are gone.
   * @returns when the last rule was removed, which is when recovery can begin. Throws FaultError.
   */
  async withdraw(demand: RuleRequirement): Promise<number> {
    const enforced = this.#active.get(demand);
    if (enforced === undefined) return Date.now();
    return enforced.serial.run(async () => {
      const lifted = await Promise.allSettled(
        this.#ruled(enforced).map((node) =>
          within(node, async (sidecar) => {
            const at = await sidecar.unload(enforced.table);
            if (enforced.rendered.get(node.name)?.kind === 'proxy')
              await (await sidecar.proxy()).set(enforced.table, []);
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

  /**
   * The fault's rules and total counts, by node; for a node that has ended, as they were at its end. Waits for
   * restarted nodes to get their rules first.
   */
  async read(demand: RuleRequirement): Promise<readonly NodeRuleState[]> {
    const enforced = this.#active.get(demand);
    if (enforced === undefined) return [];
    for (;;) {
      // oxlint-disable-next-line no-await-in-loop -- one look after the other; it ends when no more nodes come
      const standings = await this.#look(demand, enforced);
      if (this.#pending.size === 0) return standings;
      // oxlint-disable-next-line no-await-in-loop -- as above
      await Promise.allSettled(this.#pending);
    }
  }

  async #look(demand: RuleRequirement, enforced: Enforced): Promise<readonly NodeRuleState[]> {
    return enforced.serial.run(async () => {
      const { running } = this;
      const standings = await Promise.all(
        running.map(async (node) => {
          const block = demand.findBlock(node, running);
          if (block === null && !enforced.rendered.has(node.name)) return null;
          return within(node, (sidecar) => enforced.read(node, sidecar, block));
        }),
      );
      const present = standings.filter((standing) => standing !== null);
      const ended = [...enforced.ended.values()].filter(
        (old) => !present.some(({ node }) => node === old.node),
      );
      return [...present, ...ended];
    });
  }

  /** Whether another fault has cut the two apart at some time while this one was in force. */
  wasCutByAnother(demand: RuleRequirement, a: RuledNode, b: RuledNode): boolean {
    return this.#active.get(demand)?.overlapping.some((other) => other.cuts?.(a, b) === true) ?? false;
  }

  /** Events while the fault was in force: expired leases and restarted nodes. */
  getPastChecks(demand: RuleRequirement): readonly EvidenceCheck[] {
    return this.#active.get(demand)?.history ?? [];
  }

  /** Reads the node's rules and counters one last time. Call it when it has ended, with its old side container. */
  keepProof(node: RuledNode, sidecar: Sidecar): Promise<void> {
    return this.#track(async () => {
      for (const enforced of this.#active.values())
        await enforced.serial.run(async () => {
          if (!enforced.rendered.has(node.name)) return;
          const standing = await enforced.read(node, sidecar, null).catch(() => null);
          if (standing !== null) enforced.ended.set(node.name, standing);
          enforced.rendered.delete(node.name);
        });
    });
  }

  /** Reloads all rules. Call it as soon as a node has a new namespace. @param sinceMs when the node started */
  reassert(name: string, sinceMs: number): Promise<void> {
    return this.#track(() => this.#reassert(name, sinceMs));
  }

  async #track(work: () => Promise<void>): Promise<void> {
    const pending = work();
    this.#pending.add(pending);
    try {
      await pending;
    } finally {
      this.#pending.delete(pending);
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
              enforced.note(node.name, sidecar, await sidecar.readTable(enforced.table)),
            ),
          ),
        );
        await this.#load(enforced, blocks);
        enforced.history.push({
          claim: `${name} restarted meanwhile: rules loaded again after ${Date.now() - sinceMs} ms`,
          holds: true,
        });
      });
    }
  }

  /**
   * Every node probes every other on all TCP ports. The results must match what the active faults allow together.
   * @returns null if there is nothing to probe, as when all nodes but one are down
   */
  async checkProbeMatrix(): Promise<EvidenceCheck | null> {
    let cells: readonly Cell[] = [];
    const check = await checkProbeMatrix(
      async () => (cells = await this.#cells()),
      'every ordered pair, every port',
    );
    return cells.length === 0 ? null : check;
  }

  /**
   * These nodes dial all running others on all ports, so that a fault on a silent link has something to drop. The
   * outcome does not matter. UDP has no replies, so the others send the datagrams.
   */
  async dial(names: readonly string[]): Promise<void> {
    const { running } = this;
    await Promise.all(
      running.map((from) =>
        within(from, async (sidecar) => {
          const datagrams = running
            .filter(({ name }) => names.includes(name))
            .flatMap((to) => targetsOf(from, [to], () => udpPortsAt(from, to)));
          if (datagrams.length > 0) await sidecar.sendDatagrams(datagrams);
          if (names.includes(from.name)) await sidecar.probe(targetsOf(from, running));
        }),
      ),
    );
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  /** Leaves out the probes from and to nodes that ended meanwhile. */
  async #cells(): Promise<readonly Cell[]> {
    await Promise.allSettled(this.#pending);
    const { running } = this;
    const lives = new Lives(running);
    const rows = running.map((from) =>
      within(from, async (sidecar) => {
        const targets = targetsOf(from, running).map((target) => ({
          ...target,
          wanted: this.#wanted(from, target.to, target.port),
        }));
        const reaches = await sidecar.probe(targets);
        return targets.map(({ to, port, wanted }, i) => {
          const reach = reaches[i] ?? 'refused';
          const found = `${from.name}→${to.name}:${port} ${reach}, not ${wanted.join(' or ')}`;
          return { from, to, isAsWanted: wanted.includes(reach), found };
        });
      }),
    );
    const cells = (await Promise.all(rows)).flatMap((row) => row ?? []);
    if (cells.some(({ isAsWanted }) => !isAsWanted))
      await Promise.allSettled(running.map(async (node) => node.refresh?.()));
    return cells.filter(({ from, to }) => lives.continues(from) && lives.continues(to));
  }

  #wanted(from: RuledNode, to: RuledNode, port: number): readonly ProbeReach[] {
    const touched = [...this.#active.keys()].flatMap((demand) => {
      const reach = demand.findExpectedReach(from, to, port);
      return reach === null ? [] : [reach];
    });
    // A fault that closes the path overrides one that leaves it open. If several close it, any of them may act first.
    const closed = touched.filter((reach) => !reach.includes('open'));
    if (closed.length > 0) return [...new Set(closed.flat())];
    return [
      ...new Set<ProbeReach>([
        'open',
        ...touched.flat(),
        ...(to.mayRefuse === true ? (['refused'] as const) : []),
      ]),
    ];
  }

  #blocks(demand: RuleRequirement): readonly { readonly node: RuledNode; readonly block: Block }[] {
    const { running } = this;
    return running.flatMap((node) => {
      const block = demand.findBlock(node, running);
      return block === null ? [] : [{ node, block }];
    });
  }

  /** The running nodes that have the fault's table. */
  #ruled({ rendered }: Enforced): readonly RuledNode[] {
    return this.running.filter(({ name }) => rendered.has(name));
  }

  /** @returns how many nodes have the rules now */
  async #load(
    enforced: Enforced,
    blocks: readonly { readonly node: RuledNode; readonly block: Block }[],
  ): Promise<number> {
    const { table, rendered, namesOf } = enforced;
    const names = new Map(
      this.running.flatMap((node) => addressesOf(node, node).map((address) => [address, node.name])),
    );
    const loaded = await Promise.all(
      blocks.map(({ node, block }) =>
        within(node, async (sidecar) => {
          rendered.set(node.name, block);
          namesOf.set(node.name, names);
          if (block.kind === 'proxy') await (await sidecar.proxy()).set(table, block.routes, masksOf(block));
          const own =
            block.kind === 'proxy' ? { ...block, matchesSockets: await sidecar.matchesSockets() } : block;
          await sidecar.load(renderTable(table, own, LEASE_SECONDS));
          enforced.beginAnew(node.name);
          return true;
        }),
      ),
    );
    return loaded.filter(Boolean).length;
  }

  async #renew(): Promise<void> {
    for (const [demand, enforced] of this.#active) {
      await enforced.serial.run(async () => {
        if (this.#active.get(demand) !== enforced) return;
        for (const node of this.#ruled(enforced)) await this.#renewOne(enforced, node);
      });
    }
  }

  async #renewOne(enforced: Enforced, node: RuledNode): Promise<void> {
    try {
      await within(node, (sidecar) => sidecar.load(renderRenewal(enforced.table, LEASE_SECONDS)));
    } catch {
      enforced.history.push({ claim: `${node.name}: the lease of the rules never expired`, holds: false });
      const block = enforced.rendered.get(node.name);
      if (block !== undefined) await this.#load(enforced, [{ node, block }]).catch(() => undefined);
    }
  }
}

function targetsOf(
  from: RuledNode,
  running: readonly RuledNode[],
  portsOf = tcpPortsAt,
): readonly (Endpoint & { readonly to: RuledNode })[] {
  return running
    .filter((to) => to.name !== from.name)
    .flatMap((to) =>
      addressesOf(to, from).flatMap((host) => [...new Set(portsOf(to))].map((port) => ({ to, host, port }))),
    );
}

function tcpPortsAt(node: RuledNode): readonly number[] {
  return portsAt(node).flatMap(([, port]) => (isTcp(port) ? port : []));
}

function udpPortsAt(...nodes: readonly RuledNode[]): readonly number[] {
  return nodes.flatMap(portsAt).flatMap(([, port]) => (isTcp(port) ? [] : numberOf(port)));
}

/** Remembers which process each node has now. A new side container means a new process. */
export class Lives {
  readonly #sidecars: ReadonlyMap<RuledNode, Sidecar>;

  constructor(running: readonly RuledNode[]) {
    this.#sidecars = new Map(running.map((node) => [node, node.sidecar]));
  }

  continues(node: RuledNode): boolean {
    return node.state !== 'stopped' && this.#sidecars.get(node) === node.sidecar;
  }
}

/**
 * Does something in a node's namespace.
 * @returns null if the node stops meanwhile, which removes its namespace
 */
export async function within<T>(node: RuledNode, work: (sidecar: Sidecar) => Promise<T>): Promise<T | null> {
  if (node.state === 'stopped') return null;
  const { sidecar } = node;
  try {
    return await work(sidecar);
  } catch (error) {
    if (node.state === 'stopped' || node.sidecar !== sidecar) return null;
    throw error;
  }
}

export interface NodeRuleState {
  readonly node: RuledNode;
  /** as it would be rendered for the nodes that run now; null: none is needed now */
  readonly block: Block | null;
  /** as it was last loaded, so it may name nodes that have stopped since; null: never loaded */
  readonly rendered: Block | null;
  /** null: the table is not there */
  readonly listing: NftTableListing | null;
  readonly stopped: BlockedTraffic;
}

/** The traffic that a node's rules have blocked in total, across reloads of the table. */
interface BlockedTraffic {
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
  /** by node, its standing when it last ended */
  readonly ended = new Map<string, NodeRuleState>();
  /** the other faults that were in force at the same time */
  readonly overlapping: RuleRequirement[] = [];
  readonly serial = new Serial();
  readonly history: EvidenceCheck[] = [];
  /** by node: the counts of earlier tables, and of the current one */
  readonly #past = new Map<string, BlockedTraffic>();
  readonly #present = new Map<string, BlockedTraffic & { readonly sidecar: Sidecar }>();

  constructor(table: string) {
    this.table = table;
  }

  async read(node: RuledNode, sidecar: Sidecar, block: Block | null): Promise<NodeRuleState> {
    const { name } = node;
    const listing = await sidecar.readTable(this.table);
    this.note(name, sidecar, listing);
    const rendered = this.rendered.get(name) ?? null;
    return { node, block, rendered, listing, stopped: this.stopped(name) };
  }

  note(name: string, sidecar: Sidecar, listing: NftTableListing | null): void {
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

  stopped(name: string): BlockedTraffic {
    return sum(this.#past.get(name) ?? NOTHING, this.#present.get(name) ?? NOTHING);
  }
}

const NOTHING: BlockedTraffic = { from: new Map(), rules: [], packets: 0, bytes: 0 };

function stoppedOf(listing: NftTableListing | null, names: ReadonlyMap<string, string>): BlockedTraffic {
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

function sum(a: BlockedTraffic, b: BlockedTraffic): BlockedTraffic {
  const names = new Set([...a.from.keys(), ...b.from.keys()]);
  const longer = a.rules.length > b.rules.length ? a.rules : b.rules;
  return {
    from: new Map([...names].map((name) => [name, (a.from.get(name) ?? 0) + (b.from.get(name) ?? 0)])),
    rules: longer.map((_, i) => (a.rules[i] ?? 0) + (b.rules[i] ?? 0)),
    packets: a.packets + b.packets,
    bytes: a.bytes + b.bytes,
  };
}
