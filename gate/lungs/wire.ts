/** The network between the nodes, for the lab's eavesdropper and intruder: captures traffic, and dials ports. */
import net from 'node:net';
import { HTTP_PORT, P2P_PORT } from '../cluster/ports.ts';
import type { ContainerCluster } from '../cluster/containers/cluster.ts';
import type { ProcessCluster } from '../cluster/processes/cluster.ts';
import type { SimulatedCluster } from '../cluster/simulated/cluster.ts';
import { flowsIn } from './capture.ts';
import type { Lung } from '../cluster/lungs.ts';
import type { OpenedCluster } from '../cluster/open.ts';

/** What a node has sent to other nodes on one lung, without the headers of TCP and IP. */
interface Sent {
  readonly bytes: number;
  /** one piece for each connection; none in the simulator, which only counts */
  readonly streams: readonly Buffer[];
}

/** Ends a capture. @returns null if it may have missed something */
type EndCapture = () => Promise<Readonly<Record<Lung, Sent>> | null>;

const PORTS = { p2p: P2P_PORT, http: HTTP_PORT } as const;
const ANSWER_SECONDS = 10;
/** A capture of real nodes must show this request, which the lab sends last and in clear text. */
const CONTROL = 'GET /health?asked-in-the-open HTTP/1.0\r\n\r\n';

/**
 * Captures what this node sends to the others, from now on.
 *
 * @param peer a node that it reaches
 */
export async function capture(cluster: OpenedCluster, node: string, peer: string): Promise<EndCapture> {
  if (cluster.backend === 'simulated') return count(cluster, node);
  const end = cluster.backend === 'containers' ? await tcpdump(cluster, node) : tapProxies(cluster, node);
  return async () => {
    const isSent =
      (await dial(cluster, node, peer, 'http', Buffer.from(CONTROL), 1).catch(() => null)) !== null;
    const streams = await end();
    if (!isSent || !streams.http.some((stream) => stream.includes(CONTROL))) return null;
    return { p2p: sentOf(streams.p2p), http: sentOf(streams.http) };
  };
}

/**
 * Connects from one node's address to a port of another one, and sends these bytes.
 *
 * @returns the first `wanted` bytes of the answer, or fewer if the node closed the connection; null: no answer
 */
export async function dial(
  cluster: ContainerCluster | ProcessCluster,
  from: string,
  to: string,
  lung: Lung,
  bytes: Buffer,
  wanted: number,
): Promise<Buffer | null> {
  if (cluster.backend === 'containers') {
    const script = `exec 2>/dev/null 3<>/dev/tcp/${named(cluster.nodes, to).address}/${PORTS[lung]} || exit 0
base64 -d <<<"$1" >&3; timeout ${ANSWER_SECONDS} head -c ${wanted} <&3 | base64 -w0; echo ":\${PIPESTATUS[0]}"`;
    const said = await named(cluster.nodes, from).sidecar.runScript(script, bytes.toString('base64'));
    const [answer = '', exitCode] = said.split(':');
    return exitCode === undefined || exitCode === '124' ? null : Buffer.from(answer, 'base64');
  }
  const link = cluster.links.all.find((one) => one.from === from && one.to === to && one.lung === lung);
  return new Promise((resolve) => {
    let answer = Buffer.alloc(0);
    const socket = net.connect(link?.proxy.port ?? 0, '127.0.0.1', () => socket.write(bytes));
    socket.setTimeout(ANSWER_SECONDS * 1_000, () => {
      resolve(null);
      socket.destroy();
    });
    socket.on('data', (chunk: Buffer) => {
      answer = Buffer.concat([answer, chunk]);
      if (answer.length >= wanted) socket.destroy();
    });
    socket.on('error', () => undefined).on('close', () => resolve(answer.subarray(0, wanted)));
  });
}

type Streams = Readonly<Record<Lung, readonly Buffer[]>>;

async function tcpdump({ nodes }: ContainerCluster, name: string): Promise<() => Promise<Streams>> {
  const { sidecar, address } = named(nodes, name);
  const peers = nodes.filter((other) => other.name !== name && other.state !== 'stopped');
  const filter = `tcp and src host ${address} and (${peers.map((peer) => `dst host ${peer.address}`).join(' or ')})`;
  const file = await sidecar.runScript(
    `f=$(mktemp); touch $f.log
tcpdump -Z root -i eth0 -p --immediate-mode -U -B 32768 -w $f "$1" </dev/null >$f.log 2>&1 &
echo $! >$f.pid
for i in $(seq 1000); do grep -q listening $f.log && echo $f && exit; kill -0 $! || break; sleep 0.02; done
cat $f.log; exit 1`,
    filter,
  );
  return async () => {
    // A tcpdump that is stopped drops the packets that it has not read yet.
    const end = `for i in $(seq 250); do grep -qa asked-in-the-open $1 && break; sleep 0.02; done
kill $(cat $1.pid); base64 -w0 $1; rm $1 $1.*`;
    const flows = flowsIn(Buffer.from(await sidecar.runScript(end, file), 'base64'));
    const on = (lung: Lung): readonly Buffer[] =>
      flows.filter(({ ports }) => ports.includes(PORTS[lung])).map(({ bytes }) => bytes);
    return { p2p: on('p2p'), http: on('http') };
  };
}

function tapProxies({ links }: ProcessCluster, node: string): () => Promise<Streams> {
  const taps = links.all
    .filter(({ from, to }) => from === node || to === node)
    .map(({ from, lung, proxy }) => ({
      lung,
      end: proxy.startRecording(from === node ? 'toTarget' : 'toDialler'),
    }));
  const on = (lung: Lung): readonly Buffer[] =>
    taps.filter((tap) => tap.lung === lung).map(({ end }) => end());
  return async () => ({ p2p: on('p2p'), http: on('http') });
}

function count({ simulation: { traffic }, hosts }: SimulatedCluster, node: string): EndCapture {
  const sent = { p2p: { bytes: 0, streams: [] }, http: { bytes: 0, streams: [] } };
  traffic.tap = (_kind, bytes, from, _to, lung) => {
    if (from === hosts.get(node)?.number) sent[lung].bytes += bytes;
  };
  return async () => {
    traffic.tap = null;
    return sent;
  };
}

function sentOf(streams: readonly Buffer[]): Sent {
  return { bytes: streams.reduce((sum, { length }) => sum + length, 0), streams };
}

function named<T extends { readonly name: string }>(nodes: readonly T[], name: string): T {
  const node = nodes.find((one) => one.name === name);
  if (node === undefined) throw new RangeError(`there is no ${name}`);
  return node;
}
