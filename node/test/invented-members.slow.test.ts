/**
 * Who has the cluster's key can invent members. They must not count: neither names that prove nothing, nor identities
 * whose clocks are wrong (ADR 35).
 */
import { createHash } from 'node:crypto';
import { HttpNodeClient } from '../../gate/cluster/client.ts';
import { StatusResponse } from '../http/schemas.ts';
import { deriveMemberKey } from '../lungs/http/member-protocol.ts';
import { P2pLung } from '../lungs/p2p/p2p-lung.ts';
import { toNodeId, type NodeId } from '../protocol/ids.ts';
import { beaconOf, identityFrom, realClock, silentLogger } from './contract/lung-kit.ts';
import { CLUSTER_KEY, environment, freePort, NodeProcess, until } from '../../test/support/node-process.ts';
import { testIdentity } from '../../test/support/records.ts';
import { HttpMember } from '../../test/support/http-member.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { volume } from '../../chaos/test/support/volume.ts';

const KEY = Buffer.from(CLUSTER_KEY, 'hex');
const TOPIC = 'aethel/lattice/v1';
const AHEAD_MS = 600_000;
const NAMES = volume(300, 2_000);

describe('a holder of the cluster key', () => {
  const nodes: NodeProcess[] = [];
  let urls: readonly string[] = [];
  let p2pPorts: readonly number[] = [];

  beforeAll(async () => {
    const ports = [await freePort(), await freePort(), await freePort()];
    p2pPorts = [await freePort(), await freePort(), await freePort()];
    urls = ports.map((port) => `http://127.0.0.1:${port}`);
    for (const [i, port] of ports.entries()) {
      const node = new NodeProcess();
      nodes.push(node);
      node.start(
        environment(port, {
          AETHEL_API_INSECURE: 'true',
          AETHEL_P2P_ENABLED: 'true',
          AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${p2pPorts[i]}`,
          AETHEL_P2P_BOOTSTRAP: p2pPorts.map((other) => `/ip4/127.0.0.1/tcp/${other}`).join(','),
          AETHEL_LATTICE_NODES: urls.filter((url) => url !== urls[i]).join(','),
        }),
      );
    }
    await until(async () => ((await counts()).every((count) => count === 3) ? true : null), nodes);
  }, 60_000);

  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.close()));
  });

  it('that asks under ten invented names adds nobody, and a majority writes', async () => {
    for (const url of urls) {
      for (let n = 0; n < 10; n += 1) expect(await askAs(identityFrom(100 + n).id, url)).toBe(401);
    }
    expect(await counts()).toEqual([3, 3, 3]);
    for (const url of urls) expect((await statusOf(url)).peers).toHaveLength(2);
    expect(await write('names')).toMatchObject({ status: 201 });
  }, 30_000);

  it('that asks under thousands of invented names is not remembered', async () => {
    const [url = ''] = urls;
    for (let n = 0; n < NAMES; n += 1) await askAs(inventedId(n), url);
    const { body } = await talk(`${url}/api/lattice/p2p/status`);
    // With 10,000 names it was 2.3 MB.
    expect(JSON.stringify(body).length).toBeLessThan(10_000);
  }, 120_000);

  it('with four identities whose clocks are ten minutes ahead stops no write', async () => {
    const lungs = Array.from({ length: 4 }, (_, i) => {
      const modules = {
        identity: identityFrom(200 + i),
        logger: silentLogger,
        clock: realClock,
        random: Math.random,
      };
      const bootstrap = p2pPorts.map((port) => `/ip4/127.0.0.1/tcp/${port}`);
      const listen = ['/ip4/127.0.0.1/tcp/0'];
      return new P2pLung(modules, { listen, topic: TOPIC, clusterKey: KEY, bootstrap });
    });
    const peers = await Promise.all(urls.map(async (url) => (await statusOf(url)).peer_id as NodeId));
    const beating = setInterval(() => {
      const beacon = { ...beaconOf('a', 1), wallMs: Date.now() + AHEAD_MS };
      for (const lung of lungs) for (const peer of peers) lung.perform({ type: 'beat', peer, beacon });
    }, 250);
    try {
      for (const lung of lungs) await lung.start(() => undefined);
      const isHeard = async (url: string): Promise<boolean> =>
        (await statusOf(url)).peers.filter(({ p2p }) => p2p.state !== 'unknown').length === 6;
      await until(async () => ((await Promise.all(urls.map(isHeard))).every(Boolean) ? true : null), nodes);
      // A tick judges the clock ten times a second.
      await new Promise((resolve) => setTimeout(resolve, 1_000));
      for (const url of urls) expect(await talk(`${url}/ready`)).toMatchObject({ status: 200 });
      expect(await counts()).toEqual([3, 3, 3]);
      expect(await write('clocks')).toMatchObject({ status: 201 });
      expect(nodes.some(({ output }) => output.includes('wrong_clock'))).toBe(true);
    } finally {
      clearInterval(beating);
      await Promise.all(lungs.map((lung) => lung.stop()));
    }
  }, 60_000);

  it('finds no client who may write or see the list', async () => {
    const [url = ''] = urls;
    const key = '\0aethel/x/member/y';
    for (const method of ['PUT', 'DELETE'] as const)
      expect(await talk(keyUrl(url, key), method, method === 'PUT' ? { value: 1 } : undefined)).toMatchObject(
        {
          status: 400,
        },
      );
    const { body } = await talk(`${url}/api/lattice/state?entries=1`);
    expect(JSON.stringify(body)).not.toContain('aethel/');
  });

  async function counts(): Promise<readonly (number | undefined)[]> {
    const seen = await Promise.all(urls.map(async (url) => (await statusOf(url)).members));
    return seen.map((members) => (members?.admitted === members?.counted ? members?.counted : undefined));
  }

  async function write(key: string) {
    return talk(`${keyUrl(urls[0] ?? '', key)}?w=majority&timeout_ms=3000`, 'PUT', { value: 1 });
  }
});

async function statusOf(url: string): Promise<StatusResponse> {
  const client = new HttpNodeClient(() => url, null, { timeoutMs: 2_000 });
  try {
    return await client.fetchStatus();
  } finally {
    client.close();
  }
}

/** Nobody has its key. */
function inventedId(n: number): NodeId {
  return toNodeId(createHash('sha256').update(String(n)).digest());
}

/** Asks with the cluster's key, and without the key of this identity. @returns the status */
async function askAs(id: NodeId, url: string): Promise<number> {
  const member = await HttpMember.meet(url, deriveMemberKey(KEY).psk, { ...testIdentity(9), id });
  return member.send(member.exchange(new Uint8Array()));
}
