/** Each of these loads took a node beyond the 512 MB of its container. */
import { Agent } from 'node:http';
import axios from 'axios';
import { useClosables } from '../../test/support/closables.ts';
import { AS_IN_THE_CONTAINER, MEMORY_MIB_MAX, peakMibDuring } from './support/memory.ts';
import { startedNode, type NodeProcess } from '../../test/support/node-process.ts';
import { talk } from '../../test/support/talk.ts';
import { itInFull } from '../../chaos/test/support/volume.ts';

const MIB = 1_048_576;

const nodes = useClosables<NodeProcess>();

itInFull.each([
  { load: 'large values', clients: 200, rounds: 1, entries: 16, valueChars: 60_000, bodyChars: 0 },
  { load: 'tiny values', clients: 300, rounds: 1, entries: 1_000, valueChars: 1, bodyChars: 0 },
  { load: 'idle connections', clients: 10, rounds: 60, entries: 1, valueChars: 1, bodyChars: MIB },
])(
  'stays within its memory, and stores exactly what it acknowledges: $load',
  async ({ clients, rounds, entries, valueChars, bodyChars }) => {
    const { node, url } = await startedNode(nodes, AS_IN_THE_CONTAINER);
    const value = 'v'.repeat(valueChars);
    let keys = 0;
    let acknowledged = 0;
    const post = async (): Promise<void> => {
      const batch = { entries: Array.from({ length: entries }, () => ({ key: `k${keys++}`, value })) };
      const body = Buffer.from(JSON.stringify(batch).padEnd(bodyChars));
      const { status } = await axios.post(`${url}/api/lattice/state`, body, {
        headers: { 'Content-Type': 'application/json' },
        // Each batch has its own connection, which stays open until the node ends.
        httpAgent: new Agent({ keepAlive: true }),
        proxy: false,
        validateStatus: (one) => one === 200 || one === 503,
      });
      if (status === 200) acknowledged += entries;
    };
    const peakMib = await peakMibDuring(node, async () => {
      for (let round = 0; round < rounds; round += 1)
        await Promise.all(Array.from({ length: clients }, post));
    });
    expect(peakMib).toBeLessThan(MEMORY_MIB_MAX);
    expect(acknowledged).toBeGreaterThan(0);
    expect((await talk(`${url}/api/lattice/state`)).body['state_size']).toBe(acknowledged);
  },
  120_000,
);
