/** The room's commands on a slow machine. The nodes are stand-ins, and the time is virtual. */
import type { ConflictView } from '../room/model.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { MACHINE_TIME } from '../../chaos/core/util/time.ts';
import type { HttpNodeClient } from '../../gate/cluster/client.ts';
import { NodeClients } from './node-clients.ts';
import { Room } from './room.ts';
import type { RoomDependencies } from './room.ts';

const NAMES = ['node1', 'node2', 'node3'];
/** How long a write takes to reach each node. */
const LAG_MS: Readonly<Record<string, number>> = { node1: 9000, node2: 7000, node3: 8000 };
const cluster = {
  backend: 'processes',
  nodes: NAMES.map((name) => ({ name, state: 'running', url: 'http://127.0.0.1:1' })),
} as unknown as RealCluster;
const modules = { cluster } as RoomDependencies;

interface Written {
  readonly key: string;
  readonly value: string;
  readonly node: string;
  readonly at: number;
  readonly replaces: readonly Written[];
}

let now = 0;
let written: Written[] = [];

// Each test file has modules of its own, so nothing needs to be put back.
MACHINE_TIME.now = () => now;
MACHINE_TIME.wait = async (ms) => {
  now += ms;
};
NodeClients.prototype.getClient = ({ name }) => standIn(name);

beforeEach(() => {
  written = [];
});

describe('a conflict whose writes spread slowly', () => {
  it('is made with one try, and never shown as settled', async () => {
    const shown: ConflictView[] = [];
    const room = new Room(modules, (event) => event.type === 'conflict' && shown.push(event.conflict));
    await room.execute({ do: 'conflict' });
    expect(written).toHaveLength(2);
    expect(shown.filter(({ settled }) => settled)).toEqual([]);
    expect(shown.at(-1)?.agreeing).toEqual(NAMES);
  });

  it('is tried again when one write replaced the other', async () => {
    written.push({ key: 'item/1', value: 'later', node: '', at: now, replaces: written });
    const room = new Room(modules, () => undefined);
    await room.execute({ do: 'conflict' });
    expect(room.view.conflict).toMatchObject({ key: 'item/2', agreeing: NAMES });
  });

  it('can be settled as soon as it is shown', async () => {
    const first = Promise.withResolvers<void>();
    const room = new Room(modules, ({ type }) => type === 'conflict' && first.resolve());
    await Promise.all([
      room.execute({ do: 'conflict' }),
      first.promise.then(() => room.execute({ do: 'settle' })),
    ]);
    expect(room.view.conflict).toMatchObject({ settled: true, siblings: [], agreeing: NAMES });
  });
});

function standIn(node: string): HttpNodeClient {
  const held = (key: string): readonly Written[] => {
    const arrived = written.filter(
      (one) => one.key === key && (one.node === node || now >= one.at + (LAG_MS[node] ?? 0)),
    );
    return arrived.filter((one) => !arrived.some((other) => other !== one && other.replaces.includes(one)));
  };
  return {
    put: async (key: string, value: string) => {
      written.push({ key, value, node, at: now, replaces: held(key) });
      return { outcome: 'ok' };
    },
    get: async (key: string) => {
      const [winner, ...siblings] = held(key).map(({ value }) => ({ value, version: value }));
      return winner === undefined ? null : { ...winner, siblings, conflict: siblings.length > 0 };
    },
    fetchSignedRoot: async () => null,
  } as unknown as HttpNodeClient;
}
