import { fetchContacts } from './node-clients.ts';

it('tells the peers that respond from those that a node has not yet given up', async () => {
  const createPeer = (id: string, p2pState: string, httpState: string, httpSilenceMs: number | null) => ({
    peer_id: id,
    p2p: { state: p2pState, last_heard_ms: 0 },
    http: { state: httpState, last_heard_ms: httpSilenceMs },
  });
  const peers = [
    createPeer('healthy', 'alive', 'alive', 9_000),
    createPeer('httpOnly', 'dead', 'alive', 1_000),
    createPeer('justCut', 'suspect', 'alive', 9_000),
    createPeer('suspect', 'dead', 'suspect', 4_000),
    createPeer('neverSeen', 'unknown', 'unknown', null),
    createPeer('dead', 'dead', 'dead', 30_000),
  ];

  const contacts = await fetchContacts('http://node', undefined, async () =>
    Response.json({ peer_id: 'self', peers }),
  );

  expect(contacts).toEqual({
    liveIds: ['self', 'healthy', 'httpOnly', 'justCut'],
    respondingIds: ['self', 'healthy', 'httpOnly'],
    uncertainIds: ['suspect', 'neverSeen'],
  });
});
