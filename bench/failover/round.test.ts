import http from 'node:http';
import type { AddressInfo } from 'node:net';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { createEvidence } from '../../chaos/core/fault.ts';
import type { Fault } from '../../chaos/core/fault.ts';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import type { LatticeEvent, LinkState } from '../../node/protocol/events.ts';
import type { NodeId } from '../../node/protocol/ids.ts';
import { WriteProbe, unseenMs } from './write-probe.ts';
import { problemsOf, renderRounds } from './report.ts';
import { runRound } from './round.ts';
import type { Round } from './round.ts';
import { isSteady, Watches } from './watch.ts';

describe('quantiles', () => {
  it.each([
    [[3, 1, 2], 0.5, 2],
    [[1, 2, 3, 4], 0.5, 2],
    [Array.from({ length: 100 }, (_, i) => i + 1), 0.99, 99],
    [[7], 0.99, 7],
  ])('number %# is one that was measured', (values, share, wanted) => {
    expect(quantile(values, share)).toBe(wanted);
  });

  it('are not made up where nothing was measured', () => {
    expect(() => quantile([], 0.5)).toThrow(RangeError);
  });
});

describe('how long a write stayed unseen', () => {
  const write = { key: 'k', writer: 'a', ackedAt: 100 };

  it('is told by the node that saw it last, and goes on where one has not', () => {
    expect(
      unseenMs(
        {
          ...write,
          seenAt: new Map([
            ['b', 105],
            ['c', 130],
          ]),
        },
        900,
      ),
    ).toBe(30);
    expect(
      unseenMs(
        {
          ...write,
          seenAt: new Map([
            ['b', 105],
            ['c', null],
          ]),
        },
        900,
      ),
    ).toBe(800);
  });

  it('is nothing where it was read before its acknowledgement came, or by nobody', () => {
    expect(unseenMs({ ...write, seenAt: new Map([['b', 99]]) }, 900)).toBe(0);
    expect(unseenMs({ ...write, seenAt: new Map() }, 900)).toBe(0);
  });
});

describe('a round', () => {
  let backend: FakeBackend;
  beforeEach(async () => {
    backend = await FakeBackend.open();
  });
  afterEach(() => backend.close());

  it('times what the nodes say, and finds nothing wrong', async () => {
    const round = await backend.run();
    expect(round).toMatchObject({
      fault: 'black-hole',
      victim: 'n0',
      falseSwitches: [],
      failedChecks: [],
      timedOut: [],
    });
    // As planted in `inject` and `lift`; a loaded machine is later, never earlier.
    expect(round.ms.suspected).toBeGreaterThanOrEqual(19);
    expect(round.ms.detect).toBeGreaterThanOrEqual(39);
    expect(round.ms.failover).toBeGreaterThanOrEqual(59);
    expect(round.ms.decide).toBeCloseTo((round.ms.failover ?? 0) - (round.ms.detect ?? 0), 5);
    expect(round.ms.firstLink).toBeGreaterThanOrEqual(19);
    expect(round.ms.failback).toBeGreaterThanOrEqual(39);
    expect(round.ms.recovered).toBe(Math.max(round.ms.failback ?? 0, round.ms.equal ?? 0));
    expect(renderRounds([round])).toMatch(/black-hole[^\n]*p50[^\n]*\n[^\n]*first suspicion/);
  });

  it('reports a bystander that changed its mode', async () => {
    backend.flaps = true;
    const round = await backend.run();
    expect(round.falseSwitches).toEqual([expect.stringMatching(/^n1 P2P → HTTP after \d+ ms \(planted\)$/)]);
  });

  it('reports a fault that had no effect', async () => {
    backend.takesEffect = false;
    expect(problemsOf(await backend.run())).toEqual(['black-hole of n0, round 1: failed: it takes effect']);
  });
});

/** Three nodes that say what they are told to, and show each other's writes at once; `n0` is the victim. */
class FakeBackend {
  readonly nodes: readonly FakeNode[] = [0, 1, 2].map((i) => new FakeNode(i, (key) => this.#written(key)));
  flaps = false;
  takesEffect = true;
  readonly #ending = new AbortController();
  #count = 0;

  static async open(): Promise<FakeBackend> {
    const backend = new FakeBackend();
    await Promise.all(backend.nodes.map((node) => node.listen()));
    return backend;
  }

  async run(): Promise<Round> {
    const nodes = this.nodes.map((node) => node.asClusterNode());
    const watches = new Watches(nodes, this.#ending.signal);
    const listening = watches.listen();
    const probe = new WriteProbe(nodes, watches, { everyMs: 5, apiToken: null });
    try {
      expect(await watches.until(() => isSteady(watches.all), 5_000)).toBe(true);
      const facts = (spec: object) => ({
        spec,
        label: 'cut',
        effect: 'links',
        destroysState: false,
        nodes: [],
      });
      const injector = { supports: () => null, fault: () => this.#fault(), describe: facts };
      const cluster = injector as unknown as RealCluster;
      return await runRound(
        { cluster, watches, probe },
        { fault: 'black-hole', number: 1, victim: 0, probes: true },
      );
    } finally {
      probe.close();
      this.#ending.abort();
      await listening;
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.close()));
  }

  #written(key: string): void {
    this.#count += 1;
    for (const node of this.nodes) node.show(key, this.#count);
  }

  #fault(): Fault {
    const nothing = { count: 1, bytes: 1 };
    return {
      name: 'partition',
      means: 'by telling the nodes what to say',
      inject: async () => {
        const beganAt = Date.now();
        void this.#inject();
        return { beganAt, completeAt: beganAt };
      },
      evidence: async () => createEvidence([{ claim: 'it takes effect', holds: this.takesEffect }], nothing),
      lift: async () => {
        const liftedAt = Date.now();
        void this.#lift();
        return liftedAt;
      },
      heal: async () => createEvidence([{ claim: 'it is gone', holds: true }], nothing),
    };
  }

  async #inject(): Promise<void> {
    const [victim, bystander] = this.nodes;
    await later(20);
    this.#links('alive', 'suspect');
    await later(20);
    this.#links('suspect', 'dead');
    await later(20);
    victim?.say({ type: 'mode', from: 'P2P', to: 'HTTP', reason: 'planted' });
    if (!this.flaps) return;
    bystander?.say({ type: 'mode', from: 'P2P', to: 'HTTP', reason: 'planted' });
  }

  async #lift(): Promise<void> {
    const [victim, bystander] = this.nodes;
    await later(20);
    this.#links('dead', 'alive');
    await later(20);
    victim?.say({ type: 'mode', from: 'HTTP', to: 'P2P', reason: 'planted' });
    // The snapshot's word, so that it is no second change.
    if (this.flaps) bystander?.greet();
  }

  #links(from: LinkState, to: LinkState): void {
    for (const a of this.nodes)
      for (const b of this.nodes)
        if (a !== b && (a.name === 'n0' || b.name === 'n0'))
          a.say({ type: 'peer', peer: b.name as NodeId, lung: 'p2p', from, to, reason: 'planted' });
  }
}

class FakeNode {
  readonly name: string;
  readonly #wrote: (key: string) => void;
  readonly #keys = new Set<string>();
  readonly #streams = new Set<http.ServerResponse>();
  readonly #server = http.createServer((request, response) => this.#answer(request, response));
  #root = '0'.repeat(64);
  #events = 0;

  constructor(i: number, wrote: (key: string) => void) {
    this.name = `n${i}`;
    this.#wrote = wrote;
  }

  async listen(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  asClusterNode(): LatticeNode {
    const { port } = this.#server.address() as AddressInfo;
    return { name: this.name, url: `http://127.0.0.1:${port}`, state: 'running' } as unknown as LatticeNode;
  }

  show(key: string, count: number): void {
    this.#keys.add(key);
    this.#root = String(count).padStart(64, '0');
    this.say({ type: 'root', root: this.#root as never, size: count, cause: 'gossip' });
  }

  say(event: LatticeEvent): void {
    this.#events += 1;
    const data = JSON.stringify({ id: this.#events, at: Date.now(), event });
    for (const stream of this.#streams) stream.write(`event: ${event.type}\ndata: ${data}\n\n`);
  }

  greet(): void {
    for (const stream of this.#streams)
      stream.write(`event: snapshot\ndata: ${JSON.stringify(this.#status())}\n\n`);
  }

  #answer(request: http.IncomingMessage, response: http.ServerResponse): void {
    const key = decodeURIComponent(/^\/api\/lattice\/state\/(.+)$/.exec(request.url ?? '')?.[1] ?? '');
    if (request.url === '/api/lattice/events') {
      this.#streams.add(response);
      response.once('close', () => this.#streams.delete(response));
      response.writeHead(200);
      this.greet();
    } else if (request.method === 'PUT') {
      this.#wrote(key);
      response.writeHead(201).end('{}');
    } else {
      response.writeHead(this.#keys.has(key) ? 200 : 404).end('{}');
    }
  }

  #status(): unknown {
    const link = { state: 'alive', last_heard_ms: 1, rtt_ms: 1 };
    const others = ['n0', 'n1', 'n2'].filter((name) => name !== this.name);
    return {
      success: true,
      name: this.name,
      slot: null,
      enabled: true,
      started: true,
      libp2p_available: true,
      error: null,
      http_sync_enabled: true,
      sync_mode: 'P2P',
      forced_mode: null,
      mode_since: 1,
      last_switch: null,
      heartbeat_active: true,
      peer_id: this.name,
      topic: 't',
      listen_multiaddrs: [],
      bootstrap_peers: [],
      peer_count: 2,
      has_peers: true,
      merkle_root: this.#root,
      state_size: 0,
      peers: others.map((peer_id) => ({ peer_id, url: null, p2p: link, http: link, merkle_root: null })),
    };
  }
}

function later(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
