/**
 * Somebody listens to the network of one replica, while clients write and either lung carries. He must find no key,
 * value, root, name or id of a node (P10).
 */
import { poll } from '../../chaos/kernel/poll.ts';
import { flowsIn } from '../support/capture.ts';
import { until } from '../support/node-process.ts';
import { readableIn } from '../support/secrets.ts';
import { talk } from '../support/talk.ts';
import type { Checkout, Replica } from './checkout.ts';
import { docker } from './docker.ts';
import { Listener } from './listener.ts';
import type { Tally } from './tally.ts';
import type { Writer } from './writer.ts';

const PORTS = { http: 8000, p2p: 9000 } as const;
const WRITES = 30;
const BUDGET_MS = 60_000;
/** Shorter texts may stand in encrypted bytes by chance. */
const SECRET_LENGTH_MIN = 8;
/** A lung that carries them between five replicas sends several times as much. */
const CARRIED_BYTES_MIN = 20_000;

export interface Wire {
  readonly checkout: Checkout;
  readonly replicas: readonly Replica[];
  /** they are writing */
  readonly writers: readonly Writer[];
  readonly tally: Tally;
  readonly signal: AbortSignal;
}

export async function eavesdrop({ checkout, replicas, writers, tally, signal }: Wire): Promise<void> {
  const reason = await Listener.whyNot();
  if (reason !== null) return tally.skip('listening to a replica', reason);
  const headers = writers[0]?.headers ?? {};
  const [container = '', other = ''] = await checkout.containers();
  const [{ address: host }, { gateway }] = await Promise.all([placeOf(other), placeOf(container)]);
  // Clients come from the gateway, and speak in the open.
  const label = `com.docker.compose.project=${checkout.project}`;
  const listener = new Listener(container, label, `not host ${gateway}`);
  const secrets = new Set(replicas.flatMap(({ status }) => [status.peer_id, status.name]));
  const known = (): ReadonlyMap<string, string> => new Map(writers.flatMap((one) => [...one.acknowledged]));
  try {
    await listener.ready(signal);
    const before = known();
    for (const lung of ['http', 'p2p'] as const) {
      await carriedBy(lung, replicas, headers);
      const from = known().size;
      const isLoaded = await poll(
        async () => {
          for (const { url } of replicas) secrets.add(await rootAt(url));
          return known().size >= from + WRITES ? true : null;
        },
        { everyMs: 50, budgetMs: BUDGET_MS, signal },
      );
      tally.claim(`a listener: ${lung} carries ${WRITES} writes`, isLoaded === null ? 'it did not' : null);
    }
    for (const [key, value] of known()) if (!before.has(key)) secrets.add(key).add(value);
    const heard = listener.recording.bytes;
    const control = `/api/lattice/state/${encodeURIComponent('asked in the open')}`;
    await listener.ask(host, PORTS.http, control);
    // A tcpdump that is stopped drops the packets that it has not read yet.
    await poll(async () => readableIn(listener.recording.bytes, [control])[0] ?? null, {
      everyMs: 100,
      budgetMs: BUDGET_MS,
      signal,
    });
    await listener.stop();
    const all = listener.recording.bytes;

    for (const [lung, port] of Object.entries(PORTS)) {
      const bytes = flowsIn(heard).reduce(
        (sum, flow) => sum + (flow.ports.includes(port) ? flow.bytes.length : 0),
        0,
      );
      tally.claim(
        `a listener: he hears ${lung}`,
        bytes >= CARRIED_BYTES_MIN ? null : `${bytes} bytes are too few`,
      );
    }
    const long = [...secrets].filter(({ length }) => length >= SECRET_LENGTH_MIN);
    const found = readableIn(Buffer.concat([heard, ...flowsIn(heard).map(({ bytes }) => bytes)]), long);
    tally.claim(
      `a listener: he reads none of ${long.length} keys, values, roots, names and ids`,
      found.length === 0 ? null : found.slice(0, 5).join(', '),
    );
    tally.claim(
      'a listener: he reads what a client asks in the open',
      readableIn(all, [control]).length === 1 ? null : 'he does not, so he may have missed more',
    );
  } finally {
    await carriedBy('auto', replicas, headers);
    await listener.stop();
  }
}

async function carriedBy(
  mode: 'http' | 'p2p' | 'auto',
  replicas: readonly Replica[],
  headers: Writer['headers'],
): Promise<void> {
  const isSwitched = async ({ url }: Replica): Promise<true | null> =>
    (await talk(`${url}/api/lattice/sync/switch?mode=${mode}`, 'POST', undefined, headers)).status === 200
      ? true
      : null;
  await Promise.all(replicas.map((replica) => until(() => isSwitched(replica), [], BUDGET_MS)));
}

function rootAt(url: string): Promise<string> {
  const root = async (): Promise<string> =>
    String((await talk(`${url}/api/lattice/p2p/status`)).body['merkle_root']);
  return until(root, [], BUDGET_MS);
}

async function placeOf(container: string): Promise<{ readonly address: string; readonly gateway: string }> {
  const place = '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.Gateway}}{{end}}';
  const [address = '', gateway = ''] = (await docker(['inspect', '-f', place, container])).split(' ');
  return { address, gateway };
}
