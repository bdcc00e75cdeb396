/** What the control room shows of a node whose stream and status answers arrive in a given order. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { RoomEvent } from '../room/model.ts';
import type { StatusSnapshot } from '../cluster-view.ts';
import type { LatticeEvent, LinkState, LungName, SyncMode } from '../../node/protocol/events.ts';
import type { NodeId } from '../../node/protocol/ids.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { NodeClients } from './node-clients.ts';
import { Room, type RoomDependencies } from './room.ts';
import { watchCluster } from './cluster-watcher.ts';

const ALONE = statusOf('NONE', null);
const LINKED = statusOf('P2P', 'alive');
const SHOWN_LINKED = { reach: 'up', mode: 'P2P', links: [{ peerId: 'other', p2p: 'alive', http: 'alive' }] };
const LINKING: readonly LatticeEvent[] = [
  linkTo('http', 'alive'),
  linkTo('p2p', 'alive'),
  { type: 'mode', from: 'NONE', to: 'P2P', reason: 'heard' },
];

let node: Awaited<ReturnType<typeof watchedNode>>;
beforeEach(async () => {
  node = await watchedNode();
});
afterEach(() => node.close());

describe('the links of a watched node', () => {
  it('change with its events, as its mode does', async () => {
    await node.answer(ALONE);
    await node.openStream(ALONE);
    await node.say(LINKING);
    expect(node.shown()).toEqual(SHOWN_LINKED);
    expect(node.said()).toMatchObject({ aliveP2p: 1, aliveHttp: 1 });
    await node.say([linkTo('p2p', 'dead')]);
    expect(node.said()).toMatchObject({ aliveP2p: 0, aliveHttp: 1, links: [{ p2p: 'dead', http: 'alive' }] });
  });

  it('include those that came up before its stream was opened', async () => {
    await node.answer(ALONE);
    await node.openStream(statusOf('HTTP', 'alive'));
    await node.say([{ type: 'mode', from: 'HTTP', to: 'P2P', reason: 'heard' }]);
    expect(node.shown()).toEqual(SHOWN_LINKED);
  });

  it('follow a new process, although no status request has failed in between', async () => {
    await node.answer(LINKED);
    await node.openStream(LINKED);
    await node.say([...LINKING, ...LINKING]);
    await node.openStream(ALONE);
    await node.say([linkTo('http', 'alive'), { type: 'mode', from: 'NONE', to: 'HTTP', reason: 'heard' }]);
    expect(node.shown()).toMatchObject({ mode: 'HTTP', links: [{ p2p: 'unknown', http: 'alive' }] });
  });

  it('are not set back by a status that events have overtaken', async () => {
    await node.openStream(ALONE);
    await node.answer(ALONE);
    await node.say(LINKING);
    await node.answer(ALONE);
    expect(node.shown()).toEqual(SHOWN_LINKED);
  });

  it.each([
    ['status', ALONE],
    ['failure', new Error('timeout')],
  ])('are not set back by a %s that a new stream has overtaken', async (_what, late) => {
    await node.answer(new Error('refused'));
    await node.openStream(LINKED);
    await node.answer(late);
    expect(node.shown()).toEqual(SHOWN_LINKED);
  });

  it('are corrected by a status that equals the one before', async () => {
    await node.openStream(LINKED);
    await node.answer(LINKED);
    await node.answer(LINKED);
    await node.say([linkTo('p2p', 'dead'), { type: 'mode', from: 'P2P', to: 'HTTP', reason: 'silence' }]);
    await node.answer(LINKED);
    await node.answer(LINKED);
    expect(node.shown()).toEqual(SHOWN_LINKED);
  });

  it('are gone when it dies, also if its last events arrive after a failed request', async () => {
    await node.openStream(LINKED);
    await node.answer(LINKED);
    await node.answer(new Error('refused'));
    await node.say([linkTo('p2p', 'dead')]);
    await node.answer(new Error('refused'));
    expect(node.shown().reach).toBe('down');
  });
});

/** A node whose status requests and stream wait for the test. Each step resolves when the room has taken it. */
async function watchedNode() {
  const waiting: ServerResponse[] = [];
  const server = createServer((_request, response) => waiting.push(response)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const cluster = { backend: 'processes', nodes: [{ name: 'node1', url }] } as unknown as RealCluster;
  const asked: PromiseWithResolvers<StatusSnapshot>[] = [];
  const fetchStatus = (): Promise<StatusSnapshot> => {
    const request = Promise.withResolvers<StatusSnapshot>();
    asked.push(request);
    return request.promise;
  };
  const published: RoomEvent[] = [];
  const room = new Room({ cluster } as RoomDependencies, (event) => published.push(event));
  const ending = new AbortController();
  const clients = { getClient: () => ({ fetchStatus }) } as unknown as NodeClients;
  const watching = watchCluster({ cluster, clients, applyEvent: room.applyEvent }, ending.signal);
  let stream: ServerResponse | undefined;
  let id = 0;

  const say = async (events: readonly LatticeEvent[]): Promise<void> => {
    const heard = (): number => published.filter(({ type }) => type === 'lattice').length;
    const wanted = heard() + events.length;
    for (const event of events) {
      id += 1;
      stream?.write(`event: ${event.type}\ndata: ${JSON.stringify({ id, at: Date.now(), event })}\n\n`);
    }
    await until(() => heard() === wanted);
  };
  const said = () => room.view.cluster.nodes[0]?.said;
  return {
    say,
    said,
    shown: () => ({ reach: room.view.cluster.nodes[0]?.reach, mode: said()?.mode, links: said()?.links }),
    /** Answers the running status request, and waits for the next one. */
    async answer(outcome: StatusSnapshot | Error): Promise<void> {
      const request = asked.shift();
      if (outcome instanceof Error) request?.reject(outcome);
      else request?.resolve(outcome);
      await until(() => asked.length > 0);
    },
    /** Begins the stream of a new process. An event without effect shows that the snapshot has been read. */
    async openStream(snapshot: StatusSnapshot): Promise<void> {
      stream?.end();
      await until(() => waiting.length > 0);
      stream = waiting.shift();
      id = 0;
      stream?.write(`event: snapshot\ndata: ${JSON.stringify(snapshot)}\n\n`);
      await say([{ type: 'collected', tombstones: 0 }]);
    },
    async close(): Promise<void> {
      ending.abort();
      for (const request of asked) request.reject(new Error('closed'));
      await watching;
      server.closeAllConnections();
      await once(server.close(), 'close');
    },
  };
}

async function until(claim: () => boolean): Promise<void> {
  if ((await poll(async () => claim() || null, { everyMs: 2, budgetMs: 20_000 })) === null)
    throw new Error(`never true: ${String(claim)}`);
}

/** @param state of both lungs to the other member; null: the node knows no member yet */
function statusOf(mode: SyncMode, state: LinkState | null): StatusSnapshot {
  return {
    peer_id: 'node1',
    sync_mode: mode,
    forced_mode: null,
    merkle_root: 'a'.repeat(64),
    state_size: 0,
    peers: state === null ? [] : [{ peer_id: 'other', p2p: { state }, http: { state } }],
  };
}

function linkTo(lung: LungName, to: LinkState): LatticeEvent {
  return { type: 'peer', peer: 'other' as NodeId, lung, from: 'unknown', to, reason: 'planted' };
}
