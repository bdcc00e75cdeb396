/**
 * The bank on the lattice: accounts that were issued money once, and transfers between them, each an immutable fact
 * under a key of its own. Each node has a client; the clients write in turns (../pace.ts). A client goes to another
 * node when its own does not answer, as a bank's application would, and sends a transfer until it is acknowledged.
 *
 * A node's books are built only from its own entries, read in key order from the first transfer that it lacks. Money
 * moves between accounts, so every node's balances must add up to what was issued.
 */
import { z } from 'zod';
import type { Books, NodeBooks, RoomEvent, Transfer } from '../../../dashboard/room/model.ts';
import type { LatticeClient } from '../../backends/client.ts';
import type { ClusterNode } from '../../kernel/cluster.ts';
import type { Cluster } from '../../faults/cluster.ts';
import { Clients } from '../clients.ts';
import { answerTimeoutMs, beatsPerRound, isCrowd, isTurnOf, pauseBetween } from '../pace.ts';
import { pause } from '../patience.ts';

const ACCOUNTS = [
  'Aurora',
  'Bonfim',
  'Cerrado',
  'Diamantina',
  'Ipê',
  'Jequitibá',
  'Mantiqueira',
  'Serra',
] as const;
/** In cents: R$ 10,000,000.00 each. */
const ISSUED_EACH = 1_000_000_000;
const AMOUNT_MAX = 25_000_000;

/**
 * The bank works in beats: once a second each client sends some transfers, then all are quiet. Everything arrives
 * between two beats, so the page can show equal roots. With evenly spread writes, one would always be in flight.
 */
const BEAT_MS = 1000;
/** The beat's offset within each second, chosen so that a per-second count covers one beat. */
const BEAT_AT_MS = 150;
/** Per client and turn. Twenty a second on five nodes: lively, and a small share of two slow cores. */
const TRANSFERS_PER_BEAT = 4;
/** The offset within each second at which the books are read. By then the beat's writes are on all nodes. */
const READ_AT_MS = 850;
/** In a large cluster, a client skips its turn while this many others are waiting, so retries cannot pile up. */
const WAITING_CLIENTS_MAX = 2;
/** How long a client avoids a node that did not answer. It doubles each time, up to the maximum. */
const SHUN_MS = 2000;
const SHUN_MOST_MS = 30_000;
/** The pause before a retry when no node answers. */
const TRY_AGAIN_MS = 250;
const RECENT = 12;

const ACCOUNT_PREFIX = 'bank/account/';
const TRANSFER_PREFIX = 'bank/transfer/';

const TransferFact = z.object({
  from: z
    .number()
    .int()
    .min(0)
    .max(ACCOUNTS.length - 1),
  to: z
    .number()
    .int()
    .min(0)
    .max(ACCOUNTS.length - 1),
  amount: z.number().int().positive(),
});
type TransferFact = z.infer<typeof TransferFact>;
const AccountFact = z.object({ issued: z.number().int().nonnegative() });

interface Acknowledged {
  readonly fact: TransferFact;
  readonly at: number;
  /** the node that acknowledged it: the only one that has it for certain (w=1) */
  readonly via: ClusterNode;
}

/** What an audit found: every entry of every node, read anew. */
export interface Audit {
  readonly at: number;
  readonly issued: number;
  /**
   * by running nodes only: a stopped node may hold the only copy of what it acknowledged last
   */
  readonly acknowledged: number;
  readonly nodes: readonly NodeBooks[];
  /** acknowledged transfers that are missing or altered on any of these nodes */
  readonly wrong: number;
}

export class Bank {
  readonly #cluster: Cluster;
  readonly #apply: (event: RoomEvent) => void;
  readonly #clients: Clients;
  /** by number: what was acknowledged, and must be everywhere in the end */
  readonly #ledger = new Map<number, Acknowledged>();
  /** by node; a node that was never read has none */
  readonly #readers = new Map<string, Reader>();
  /** nodes to read from the beginning */
  readonly #forgotten = new Set<string>();
  readonly #shunned = new Map<string, { readonly until: number; readonly forMs: number }>();
  #recent: readonly Transfer[] = [];
  #lastId = 0;
  /** clients whose transfers are not all acknowledged yet */
  #waiting = 0;

  constructor(cluster: Cluster, apply: (event: RoomEvent) => void) {
    this.#cluster = cluster;
    this.#apply = apply;
    this.#clients = new Clients(cluster);
  }

  get acknowledged(): number {
    return this.#ledger.size;
  }

  /** Resolves when the signal has ended every client. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#issue(signal);
    await Promise.all([
      ...this.#cluster.nodes.map((home) => this.#transferAgainAndAgain(home, signal)),
      this.#readAgainAndAgain(signal),
    ]);
    this.#clients.close();
  }

  /** A node that was started again may have other entries than before: its books are read from the beginning. */
  forget(node: string): void {
    this.#forgotten.add(node);
    this.#shunned.delete(node);
  }

  /**
   * Reads everything anew from these nodes and compares it with the ledger.
   *
   * @param count of the transfers that must be there, in the order of their acknowledgements. A caller that repeats the
   *   audit keeps this number, because on a slow machine the newest transfers are always still on their way.
   */
  async audit(nodes: readonly ClusterNode[], count: number): Promise<Audit> {
    const ledger = new Map([...this.#ledger].slice(0, count));
    let wrong = 0;
    const books = await Promise.all(
      nodes.map(async (node) => {
        const reader = new Reader();
        await reader.read(this.#clients.to(node));
        for (const [id, { fact, via }] of ledger)
          if (via.state === 'running' ? !reader.holds(id, fact) : reader.contradicts(id, fact)) wrong += 1;
        return reader.books(node.name, ledger, Date.now());
      }),
    );
    const acknowledged = [...ledger.values()].filter(({ via }) => via.state === 'running').length;
    return { at: Date.now(), issued: issuedInAll(), acknowledged, nodes: books, wrong };
  }

  async #issue(signal: AbortSignal): Promise<void> {
    for (const account of ACCOUNTS) {
      while (!signal.aborted) {
        const [node] = this.#cluster.nodes.filter(({ state }) => state === 'running');
        if (node !== undefined) {
          const { outcome } = await this.#clients.to(node).put(`${ACCOUNT_PREFIX}${account}`, {
            issued: ISSUED_EACH,
          });
          if (outcome === 'ok') break;
        }
        await pause(TRY_AGAIN_MS, signal);
      }
    }
  }

  async #transferAgainAndAgain(home: ClusterNode, signal: AbortSignal): Promise<void> {
    const { nodes } = this.#cluster;
    while (!signal.aborted) {
      await pause(untilNext(BEAT_AT_MS), signal);
      if (
        !isTurnOf(
          nodes.findIndex((node) => node === home),
          Math.floor(Date.now() / BEAT_MS),
          nodes.length,
        )
      )
        continue;
      if (isCrowd(nodes.length) && this.#waiting >= WAITING_CLIENTS_MAX) continue;
      this.#waiting += 1;
      // Sent concurrently, so that the node can put them into one commit.
      await Promise.all(Array.from({ length: TRANSFERS_PER_BEAT }, () => this.#transfer(home, signal)));
      this.#waiting -= 1;
    }
  }

  async #transfer(home: ClusterNode, signal: AbortSignal): Promise<void> {
    this.#lastId += 1;
    const id = this.#lastId;
    const fact = drawTransfer();
    for (let retries = 0; !signal.aborted; retries += 1) {
      const node = this.#choose(home, retries);
      const { outcome } = await this.#clients.to(node).put(keyOf(id), fact);
      const at = Date.now();
      const isAcknowledged = outcome === 'ok';
      this.#apply({
        type: 'write',
        at,
        node: node.name,
        outcome: isAcknowledged ? 'acknowledged' : 'failed',
      });
      if (isAcknowledged) {
        this.#shunned.delete(node.name);
        this.#ledger.set(id, { fact, at, via: node });
        this.#recent = [{ id, ...fact, via: node.name, retries }, ...this.#recent].slice(0, RECENT);
        return;
      }
      const forMs = Math.min(SHUN_MOST_MS, 2 * (this.#shunned.get(node.name)?.forMs ?? SHUN_MS / 2));
      this.#shunned.set(node.name, { until: at + forMs, forMs });
      if (retries >= this.#cluster.nodes.length) await pause(TRY_AGAIN_MS, signal);
    }
  }

  /** The client's own node, unless it failed to answer recently. Then the next node that did not fail. */
  #choose(home: ClusterNode, retries: number): ClusterNode {
    const { nodes } = this.#cluster;
    const start = nodes.findIndex((node) => node === home) + retries;
    const round = nodes.map((_, step) => nodes[(start + step) % nodes.length] ?? home);
    const now = Date.now();
    return round.find((node) => (this.#shunned.get(node.name)?.until ?? 0) <= now) ?? round[0] ?? home;
  }

  async #readAgainAndAgain(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(untilNext(READ_AT_MS), signal);
      const askedAt = performance.now();
      await Promise.all(this.#cluster.nodes.map((node) => this.#read(node)));
      this.#apply({ type: 'books', at: Date.now(), books: this.#books() });
      const { length } = this.#cluster.nodes;
      const restMs = (beatsPerRound(length) - 1) * BEAT_MS;
      await pause(Math.max(restMs, pauseBetween(0, length, performance.now() - askedAt)), signal);
    }
  }

  /** A new reader replaces the old one only after a complete read, so that half-read books are never shown. */
  async #read(node: ClusterNode): Promise<void> {
    if (node.state !== 'running') return;
    const isForgotten = this.#forgotten.delete(node.name);
    const reader = (isForgotten ? undefined : this.#readers.get(node.name)) ?? new Reader();
    try {
      await reader.read(this.#clients.to(node));
      this.#readers.set(node.name, reader);
    } catch {
      if (isForgotten) this.#forgotten.add(node.name);
    }
  }

  /** A transfer counts as missing only once its acknowledgement is older than the answer timeout. */
  #books(): Books {
    const { nodes } = this.#cluster;
    const until = Date.now() - answerTimeoutMs(nodes.length);
    return {
      accounts: ACCOUNTS,
      issued: issuedInAll(),
      acknowledged: this.#ledger.size,
      nodes: nodes.flatMap(({ name }) => this.#readers.get(name)?.books(name, this.#ledger, until) ?? []),
      recent: this.#recent,
    };
  }
}

/** One node's entries of the bank, read again from the first gap. */
class Reader {
  readonly #issued = new Map<string, number>();
  readonly #transfers = new Map<number, TransferFact>();
  /** every transfer up to this one is here */
  #complete = 0;

  holds(id: number, fact: TransferFact): boolean {
    const had = this.#transfers.get(id);
    return had?.from === fact.from && had.to === fact.to && had.amount === fact.amount;
  }

  contradicts(id: number, fact: TransferFact): boolean {
    return this.#transfers.has(id) && !this.holds(id, fact);
  }

  async read(client: LatticeClient): Promise<void> {
    if (this.#issued.size < ACCOUNTS.length) await this.#readAccounts(client);
    await this.#readTransfers(client);
    while (this.#transfers.has(this.#complete + 1)) this.#complete += 1;
  }

  async #readTransfers(client: LatticeClient): Promise<void> {
    const range = { prefix: TRANSFER_PREFIX, start: keyOf(this.#complete + 1) };
    for await (const { key, value } of client.store({ pageSize: 500 }).list(range)) {
      const fact = TransferFact.safeParse(value);
      if (fact.success) this.#transfers.set(Number(key.slice(TRANSFER_PREFIX.length)), fact.data);
    }
  }

  async #readAccounts(client: LatticeClient): Promise<void> {
    for await (const { key, value } of client.store().list({ prefix: ACCOUNT_PREFIX })) {
      const fact = AccountFact.safeParse(value);
      if (fact.success) this.#issued.set(key.slice(ACCOUNT_PREFIX.length), fact.data.issued);
    }
  }

  /** @param until transfers acknowledged after this time do not count as missing */
  books(node: string, ledger: ReadonlyMap<number, Acknowledged>, until: number): NodeBooks {
    const balances: number[] = ACCOUNTS.map((account) => this.#issued.get(account) ?? 0);
    for (const { from, to, amount } of this.#transfers.values()) {
      balances[from] = (balances[from] ?? 0) - amount;
      balances[to] = (balances[to] ?? 0) + amount;
    }
    let missing = 0;
    for (const [id, { at }] of ledger) if (at <= until && !this.#transfers.has(id)) missing += 1;
    return {
      node,
      sum: balances.reduce((sum, balance) => sum + balance, 0),
      transfers: this.#transfers.size,
      missing,
      balances,
    };
  }
}

/** @returns ms until the wall clock next reaches this offset within a second */
function untilNext(ms: number): number {
  return BEAT_MS - ((Date.now() + BEAT_MS - ms) % BEAT_MS);
}

function issuedInAll(): number {
  return ISSUED_EACH * ACCOUNTS.length;
}

function keyOf(id: number): string {
  return `${TRANSFER_PREFIX}${String(id).padStart(8, '0')}`;
}

function drawTransfer(): TransferFact {
  const from = Math.floor(Math.random() * ACCOUNTS.length);
  const to = (from + 1 + Math.floor(Math.random() * (ACCOUNTS.length - 1))) % ACCOUNTS.length;
  return { from, to, amount: 100 + Math.floor(Math.random() * AMOUNT_MAX) };
}
