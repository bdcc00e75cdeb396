/** Operations on distant members whose clients never pause, so that their roots are never equal (ADR 11). */
import { useClosables } from '../../test/support/closables.ts';
import {
  freePort,
  NodeProcess,
  startedNode,
  until,
  type StartedNode,
} from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { itInFull } from '../../chaos/test/support/volume.ts';

const BUDGET_MS = 60_000;
const WRITE_EVERY_MS = 20;
/** Delays what a node sends over TCP by 150 ms, except the answer to `leave`: the node would exit before sending it. */
const LATENCY = `
  import { Socket } from 'node:net';
  for (const name of ['_write', '_writev']) {
    const write = Socket.prototype[name];
    Socket.prototype[name] = function (...args) {
      if (this.remotePort === undefined || this._httpMessage?.req?.url?.endsWith('/leave')) write.apply(this, args);
      else setTimeout(() => write.apply(this, args), 150);
    };
  }`;

const nodes = useClosables<NodeProcess>();
let writer: NodeJS.Timeout | undefined;
afterEach(() => clearInterval(writer));

describe.each(['p2p', 'http'])('under steady writes over %s', (lung) => {
  itInFull(
    'a member leaves, and the others have its last write',
    async () => {
      const { a, b, c } = await busyCluster(lung);
      await talk(keyUrl(c.url, 'last'), 'PUT', { value: 1 });
      const command = new NodeProcess();
      nodes.push(command);
      command.start({}, ['member', 'leave', '--at', c.url]);
      expect({ code: await command.ended(BUDGET_MS), said: command.output }).toMatchObject({ code: 0 });
      for (const { url } of [a, b]) expect((await talk(keyUrl(url, 'last'))).status).toBe(200);
    },
    180_000,
  );
});

/** Three members. `a` and `b` overwrite twenty keys in turn. */
async function busyCluster(lung: string): Promise<Record<'a' | 'b' | 'c', StartedNode>> {
  const start = async (...others: readonly StartedNode[]): Promise<StartedNode> =>
    startedNode(nodes, {
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(LATENCY)}`,
      AETHEL_LATTICE_NODES: others.map(({ url }) => url).join(','),
      AETHEL_P2P_ENABLED: String(lung === 'p2p'),
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${await freePort()}`,
    });
  const a = await start();
  const b = await start(a);
  const c = await start(a, b);
  await until(
    async () => {
      const written = await talk(`${keyUrl(c.url, 'old')}?w=all`, 'PUT', { value: 1 });
      const status = await talk(`${c.url}/api/lattice/p2p/status`);
      return written.body['acks'] === 3 && status.body['sync_mode'] === lung.toUpperCase() ? true : null;
    },
    nodes,
    BUDGET_MS,
  );
  let n = 0;
  writer = setInterval(() => {
    n += 1;
    talk(keyUrl((n % 2 === 0 ? a : b).url, `k${n % 20}`), 'PUT', { value: n }).catch(() => undefined);
  }, WRITE_EVERY_MS);
  await until(async () => ((await talk(keyUrl(c.url, 'k0'))).status === 200 ? true : null), nodes);
  return { a, b, c };
}
