/** A new node must not take itself for the whole cluster just because it has met nobody yet (ADR 28). */
import { useClosables } from '../../test/support/closables.ts';
import { environment, freePort, NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const nodes = useClosables<NodeProcess>();

it('refuses w=majority and w=all until it has met a member, but not after all others have left', async () => {
  const port = await freePort();
  const otherUrl = `http://127.0.0.1:${port}`;
  const { url } = await startedNode(nodes, { AETHEL_LATTICE_NODES: otherUrl });
  const put = (w: string) => talk(`${keyUrl(url, w)}?w=${w}`, 'PUT', { value: 1 });
  const untilAcks = (acks: number) =>
    until(async () => {
      const { status, body } = await put('majority');
      return status < 300 && body['acks'] === acks ? true : null;
    }, nodes);

  expect((await put('1')).status).toBe(201);
  for (const w of ['majority', 'all']) {
    expect(await put(w)).toMatchObject({ status: 503, body: { accepted: false, reachable: 1, need: 2 } });
    expect((await talk(`${url}/api/lattice/state`)).body['state_size']).toBe(1);
  }

  const other = new NodeProcess();
  nodes.push(other);
  other.start(environment(port, { AETHEL_LATTICE_NODES: url }));
  await untilAcks(2);

  await until(
    async () =>
      (await talk(`${otherUrl}/api/lattice/members/leave`, 'POST', {})).status === 200 ? true : null,
    nodes,
  );
  await untilAcks(1);
}, 90_000);

it('is a majority of one if all its addresses are its own', async () => {
  const port = await freePort();
  const multiaddr = `/ip4/127.0.0.1/tcp/${await freePort()}`;
  const url = `http://127.0.0.1:${port}`;
  const node = new NodeProcess();
  nodes.push(node);
  const p2p = { AETHEL_P2P_ENABLED: 'true', AETHEL_P2P_LISTEN: multiaddr, AETHEL_P2P_BOOTSTRAP: multiaddr };
  node.start(environment(port, { AETHEL_LATTICE_NODES: url, ...p2p }));

  const written = await until(async () => {
    const { status, body } = await talk(`${keyUrl(url, 'k')}?w=majority`, 'PUT', { value: 1 });
    return status === 503 ? null : body;
  }, nodes);

  expect(written).toMatchObject({ success: true, acks: 1 });
}, 60_000);
