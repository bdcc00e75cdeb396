import net from 'node:net';
import { once } from 'node:events';
import type { DropRules } from '../../../chaos/core/fault-spec.ts';
import type { Fault } from '../../../chaos/core/fault.ts';
import { poll } from '../../../chaos/core/util/poll.ts';
import { TcpProxy } from '../../../chaos/backends/proxy/proxy.ts';
import { createProxyNetwork } from './network.ts';
import { LinkManager } from './links.ts';
import { cutIncomingTraffic, isolateNode } from '../../../chaos/core/partitions.ts';
import { requireCapability } from '../../../chaos/faults/parts/required-capability.ts';

const CUT = { silence: 'both' } as const;
/** Without the matrix: behind these proxies stand no nodes. */
const UNPROBED = { shouldProbe: false };

/** An echo server behind a proxy, and a client before it. */
class Line {
  readonly server = net.createServer({ allowHalfOpen: true }, (socket) => {
    this.accepted.push(socket);
    socket.on('error', () => undefined);
    socket.pipe(socket);
  });
  readonly accepted: net.Socket[] = [];
  readonly dialled: net.Socket[] = [];
  proxy = new TcpProxy(() => ({ host: '127.0.0.1', port: 0 }));
  port = 0;

  async open(): Promise<this> {
    this.server.listen(0, '127.0.0.1');
    await once(this.server, 'listening');
    const { port } = this.server.address() as net.AddressInfo;
    this.proxy = new TcpProxy(() => ({ host: '127.0.0.1', port }));
    this.port = await this.proxy.listen();
    return this;
  }

  async dial(): Promise<{ readonly socket: net.Socket; readonly heard: () => string }> {
    const socket = net.connect(this.port, '127.0.0.1');
    this.dialled.push(socket);
    socket.on('error', () => undefined);
    let text = '';
    socket.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
    await once(socket, 'connect');
    return { socket, heard: () => text };
  }

  async close(): Promise<void> {
    for (const socket of [...this.dialled, ...this.accepted]) socket.destroy();
    await this.proxy.close();
    this.server.close();
  }
}

async function eventually(claim: () => boolean): Promise<void> {
  expect(await poll(async () => (claim() ? true : null), { everyMs: 2, budgetMs: 5_000 })).toBe(true);
}

describe('a proxy', () => {
  let line: Line;
  beforeEach(async () => {
    line = await new Line().open();
  });
  afterEach(() => line.close());

  it('passes everything while nothing is cut', async () => {
    const { socket, heard } = await line.dial();
    socket.write('hello');
    await eventually(() => heard() === 'hello');
  });

  it('passes nothing of an old connection while it is cut, keeps it open, and delivers late once healed', async () => {
    const { socket, heard } = await line.dial();
    socket.write('a');
    await eventually(() => heard() === 'a');
    line.proxy.impose(CUT);
    socket.write('b');
    await eventually(() => line.proxy.counts.bytes > 0);
    expect(heard()).toBe('a');
    expect(socket.destroyed).toBe(false);
    line.proxy.lift(CUT);
    await eventually(() => heard() === 'ab');
  });

  it('accepts a new connection while it is cut, says nothing, and never dials on', async () => {
    line.proxy.impose(CUT);
    const { socket } = await line.dial();
    socket.write('hello');
    await eventually(() => line.proxy.counts.dials === 1 && line.proxy.counts.chunks > 0);
    expect(line.accepted).toHaveLength(0);
  });

  it('never connects a dial that was abandoned during the cut, but one that still waits', async () => {
    line.proxy.impose(CUT);
    const mute = await line.dial();
    const talking = await line.dial();
    mute.socket.destroy();
    talking.socket.write('old', () => talking.socket.destroy());
    await once(talking.socket, 'close');
    const waiting = await line.dial();
    waiting.socket.write('new');
    await eventually(() => line.proxy.counts.bytes === 6);
    line.proxy.lift(CUT);
    // Dials are connected in their order, so the abandoned ones would have come first.
    await eventually(() => waiting.heard() === 'new');
    expect(line.accepted).toHaveLength(1);
  });

  it('tells nobody during the cut that the other side has closed', async () => {
    const { socket, heard } = await line.dial();
    socket.write('a');
    await eventually(() => heard() === 'a');
    line.proxy.impose(CUT);
    socket.destroy();
    // A later connection that is noticed shows that the close before it has been there, too.
    await line.dial();
    await eventually(() => line.proxy.counts.dials === 1);
    expect(line.accepted[0]?.destroyed).toBe(false);
    expect(line.accepted[0]?.readableEnded).toBe(false);
    line.proxy.lift(CUT);
    await eventually(() => line.accepted[0]?.destroyed === true);
  });

  it('keeps back one way only, where only one side shall hear nothing', async () => {
    const { socket, heard } = await line.dial();
    socket.write('a');
    await eventually(() => heard() === 'a');
    line.proxy.impose({ silence: 'dialler' });
    socket.write('b');
    // The echo of what arrived at the other side is what is kept back.
    await eventually(() => line.proxy.counts.bytes === 1);
    expect(heard()).toBe('a');
    const late = await line.dial();
    late.socket.write('new');
    await eventually(() => line.proxy.counts.bytes === 4);
    expect(line.accepted).toHaveLength(1);
  });

  it('lets a new connection through as soon as it is healed', async () => {
    line.proxy.impose(CUT);
    line.proxy.lift(CUT);
    const { socket, heard } = await line.dial();
    socket.write('new');
    await eventually(() => heard() === 'new');
  });

  it('stays silent until the last of several silences is lifted', async () => {
    const oneWay = { silence: 'dialler' } as const;
    line.proxy.impose(CUT);
    line.proxy.impose(oneWay);
    line.proxy.lift(CUT);
    const { socket, heard } = await line.dial();
    socket.write('a');
    await eventually(() => line.proxy.counts.bytes === 1);
    expect(heard()).toBe('');
    line.proxy.lift(oneWay);
    await eventually(() => heard() === 'a');
  });

  it('resets what there is and what comes, and passes again afterwards', async () => {
    const { socket } = await line.dial();
    const reset = { reset: true };
    const broken = new Promise((resolve) => socket.once('close', resolve));
    line.proxy.impose(reset);
    await broken;
    const late = net.connect(line.port, '127.0.0.1');
    const [error] = (await once(late, 'error')) as [NodeJS.ErrnoException];
    expect(error.code).toBe('ECONNRESET');
    expect(line.proxy.counts.resets).toBe(2);
    line.proxy.lift(reset);
    const { socket: again, heard } = await line.dial();
    again.write('a');
    await eventually(() => heard() === 'a');
  });
});

function faultOn(proxy: TcpProxy, grudges: DropRules): Fault {
  const link = { from: 'node1', to: 'node2', lung: 'p2p', proxy } as const;
  const links = new LinkManager(
    () => [link],
    () => true,
  );
  return requireCapability(
    createProxyNetwork(links).cut?.({ kind: 'partition', grudges, ports: ['p2p'], how: 'drop' }),
  );
}

describe('a partition of links', () => {
  let line: Line;
  beforeEach(async () => {
    line = await new Line().open();
  });
  afterEach(() => line.close());

  it.each([
    ['node1', 'dialler'],
    ['node2', 'target'],
  ])('drops what %s receives, as the %s of the link', async (name, silence) => {
    await faultOn(line.proxy, cutIncomingTraffic(['node1', 'node2'], name)).inject(UNPROBED);
    expect(line.proxy.conditions).toEqual([{ silence }]);
  });

  it('is not gone where a link still holds it, nor does the matrix take that for intended', async () => {
    const cut = faultOn(line.proxy, isolateNode(['node1', 'node2'], 'node1'));
    await cut.inject(UNPROBED);
    line.proxy.lift = () => undefined;
    const { checks } = await cut.heal();
    expect(checks.map(({ holds }) => holds)).toEqual([false, false]);
  });

  it('is not in force where a link holds what nobody asked for', async () => {
    const cut = faultOn(line.proxy, isolateNode(['node1', 'node2'], 'node1'));
    await cut.inject(UNPROBED);
    // Without traffic, the proof would wait for some.
    (await line.dial()).socket.write('swallowed');
    await eventually(() => line.proxy.counts.bytes > 0);
    line.proxy.impose({ reset: true });
    const { checks } = await cut.collectEvidence(UNPROBED);
    expect(checks[0]).toEqual({ claim: '1 links are affected, and no others', holds: false });
  });

  it('is proven by what it kept back of others', async () => {
    const cut = faultOn(line.proxy, isolateNode(['node1', 'node2'], 'node1'));
    await cut.inject(UNPROBED);
    const { socket } = await line.dial();
    socket.write('swallowed');
    await eventually(() => line.proxy.counts.bytes === 9);
    const evidence = await cut.collectEvidence(UNPROBED);
    expect(evidence.ok).toBe(true);
    expect(evidence.droppedBytes).toBe(9);
    expect((await cut.heal(UNPROBED)).ok).toBe(true);
    expect(line.proxy.conditions).toEqual([]);
  });

  it('is not proven where what the lab dials gets through', async () => {
    const cut = faultOn(line.proxy, isolateNode(['node1', 'node2'], 'node1'));
    line.proxy.impose = () => undefined;
    await cut.inject(UNPROBED);
    const { checks } = await cut.collectEvidence(UNPROBED);
    expect(checks[1]).toEqual({
      claim: expect.stringContaining("(only the lab's probes)"),
      holds: false,
    });
  });
});
