/** A whole node defers the commits of gossip. One module that waits for every commit would undo that. */
import { CONTACT_DEFAULTS } from '../protocol/contact/options.ts';
import { GROUP_COMMIT_DEFAULTS } from '../runtime/group-commit.ts';
import { useClosables } from '../../test/support/closables.ts';
import { freePort, startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { bytesOf, keyUrl, metricOf, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 30_000;
const WRITING_MS = 1_500;
/** More than this many of the test's records fit into `maxDeferredBytes`. */
const GROUP_RECORDS = 250;
/** One at each end of the stream, and two for the members' own records. */
const FURTHER_COMMITS_MAX = 4;

const nodes = useClosables<NodeProcess>();
let keys = 0;

it(
  'commits a stream of gossip about once in an interval',
  async () => {
    const start = async (others = '') =>
      startedNode(nodes, {
        AETHEL_LATTICE_NODES: others,
        AETHEL_P2P_ENABLED: 'true',
        AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${await freePort()}`,
      });
    const author = await start();
    const receiver = await start(author.url);

    const { commits, writes, ms } = await until(() => stream(author.url, receiver.url), nodes, BUDGET_MS);

    const due =
      ms / GROUP_COMMIT_DEFAULTS.deferredFlushIntervalMs +
      ms / CONTACT_DEFAULTS.beatMs +
      writes / GROUP_RECORDS;
    expect(commits).toBeGreaterThan(0);
    expect(commits).toBeLessThanOrEqual(due + FURTHER_COMMITS_MAX);
  },
  2 * BUDGET_MS,
);

/** @returns null unless gossip alone carried the writes: pushes and sessions are committed at once */
async function stream(author: string, receiver: string) {
  const counters = async () => ({
    commits: await metricOf(receiver, 'aethel_commit_duration_seconds_count'),
    gossip: await bytesOf(receiver, 'p2p', 'in', 'gossip'),
    exchanges:
      (await bytesOf(receiver, 'p2p', 'in', 'exchange')) +
      (await bytesOf(receiver, 'http', 'in', 'exchange')),
  });
  const startedAt = performance.now();
  const before = await counters();
  let writes = 0;
  for (; performance.now() < startedAt + WRITING_MS; writes += 1)
    await talk(`${keyUrl(author, `k${(keys += 1)}`)}?w=1`, 'PUT', { value: 1 });
  const after = await counters();
  if (after.exchanges > before.exchanges || after.gossip === before.gossip) return null;
  return { commits: after.commits - before.commits, writes, ms: performance.now() - startedAt };
}
