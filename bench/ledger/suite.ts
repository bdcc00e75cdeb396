/**
 * Settled transfers of the ledger beside transfers as transactions on etcd, connected and in a partition, and the
 * restart of a ledger process. Each measure has fresh servers. README.md says how it measures.
 */
import { isLinkedWithAll } from '../../gate/cluster/linked.ts';
import { startProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import { UsageError } from '../../chaos/core/util/usage-error.ts';
import { whole } from '../../chaos/core/util/whole-number.ts';
import { buildNode } from '../build.ts';
import { SERVERS } from '../cluster/contender.ts';
import { etcdVersion, startEtcd } from '../cluster/etcd.ts';
import { clientOf, labOptionsOf, newRunId, startNodes, urlOf, type Build } from '../nodes.ts';
import { peakResidentBytesOf, residentBytesOf } from '../proc.ts';
import { withSandbox, type Sandbox } from '../sandbox.ts';
import { median, onlyOption, type Context, type Row, type Suite } from '../suite.ts';
import { Payers, sideOf, SIDES, until, type Bank, type Figures, type Side } from './bank.ts';
import { EtcdLinks } from './etcd-links.ts';
import { openEtcdBank } from './etcd.ts';
import { measureShares } from './shares.ts';
import { startSites } from './sites.ts';

const MEASURES = { connected, batches, partition, restart, shares } as const;
const MEASURES_WITHOUT_ETCD = ['restart', 'shares'];
/** The warm-up lasts as long as this many turns. */
const WARM_TURNS = 1.5;

interface Options {
  readonly rounds: number;
  readonly seconds: number;
  readonly batch: number;
  readonly transfers: number;
  readonly only: readonly string[];
}

export const ledger: Suite<Options> = {
  name: 'ledger',
  description: 'settled transfers beside transactions on etcd, connected and in a partition',
  options: [
    whole('--rounds <n>', 'turns of each system; the median counts', 1, 100).default(3),
    whole('--seconds <n>', 'of one turn', 1, 600).default(4),
    whole('--batch <n>', 'transfers in a request of the measures batches and shares', 2, 1_000).default(100),
    whole('--transfers <n>', 'settled before the restart', 1, 1e7).default(100_000),
    onlyOption(Object.keys(MEASURES)),
  ],
  run,
};

async function run(options: Options, { sandbox, signal, progress }: Context): Promise<readonly Row[]> {
  const version = etcdVersion();
  if (version !== null) console.log(version);
  else if (options.only.some((name) => !MEASURES_WITHOUT_ETCD.includes(name)))
    throw new UsageError(
      'etcd is not on the PATH: apt-get install etcd-server, or use --only restart shares',
    );
  const build = await buildNode(sandbox);
  const rows: Row[] = [];
  for (const [name, measure] of Object.entries(MEASURES)) {
    if (!options.only.includes(name)) continue;
    progress(name);
    rows.push(...(await withSandbox(signal, (own) => measure(build, own, options))));
  }
  return rows;
}

function batches(build: Build, sandbox: Sandbox, options: Options): Promise<readonly Row[]> {
  return connected(build, sandbox, options, options.batch);
}

async function connected(
  build: Build,
  sandbox: Sandbox,
  options: Options,
  batch = 1,
): Promise<readonly Row[]> {
  const nodes = await startNodes(build, SERVERS, sandbox);
  const urls = nodes.map(({ ports }) => urlOf(ports));
  const sites = await startSites(urls, sandbox);
  const etcd = await openEtcdBank(await startEtcd(sandbox), sandbox.signal);
  const name = batch === 1 ? 'connected' : `batches of ${batch}`;
  const rows = await compare([sites, etcd], { [name]: SIDES }, { ...options, batch }, sandbox.signal);
  const pids = [...sites.pids, ...nodes.map(({ child }) => child.pid)];
  return [...rows, ...memoryRows(name, pids, sites, etcd)];
}

async function partition(build: Build, sandbox: Sandbox, options: Options): Promise<readonly Row[]> {
  const { signal } = sandbox;
  const runId = newRunId('ledger');
  const cluster = await startProcessCluster({ ...labOptionsOf(build), nodes: SERVERS, runId, signal });
  const urls = cluster.nodes.map(({ url }) => url);
  const clients = urls.map(clientOf);
  const etcdLinks = new EtcdLinks();
  try {
    const sites = await startSites(urls, sandbox, true);
    const etcd = await openEtcdBank(
      await startEtcd(sandbox, { proxy: (port) => etcdLinks.add(port) }),
      signal,
    );
    const areLinked = async (): Promise<boolean> =>
      (await Promise.all(clients.map((one) => one.status()))).every((one) => isLinkedWithAll(one, SERVERS));
    await until('the nodes are linked', areLinked, signal);

    const sides = new Map(cluster.nodes.map(({ name }, i) => [name, sideOf(i)]));
    cluster.links.impose(({ from, to }) => (sides.get(from) === sides.get(to) ? null : { silence: 'both' }));
    etcdLinks.cut();
    // Ours is cut if each side's balances lack the other's transfers, which `compare` checks.
    const untilCut = (): Promise<void> => until('etcd is cut', () => etcd.isCut(), signal);
    await untilCut();
    const groups = { 'cut, side of two': ['north'], 'cut, side of three': ['south'] } as const;
    const rows = await compare([sites, etcd], groups, { ...options, batch: 1 }, signal);
    const memory = memoryRows(
      'cut',
      [...sites.pids, ...cluster.nodes.flatMap(({ pid }) => pid ?? [])],
      sites,
      etcd,
    );
    await untilCut();
    return [...rows, ...memory];
  } finally {
    for (const client of clients) client.close();
    etcdLinks.close();
    await cluster.close();
  }
}

async function restart(
  build: Build,
  sandbox: Sandbox,
  { transfers, batch }: Options,
): Promise<readonly Row[]> {
  const urls = (await startNodes(build, SERVERS, sandbox)).map(({ ports }) => urlOf(ports));
  const sites = await startSites(urls, sandbox);
  const payers = new Payers(sites, batch);
  let left = transfers;
  await payers.drive(SIDES, () => (left -= batch) >= 0);
  await payers.verify(SIDES, sandbox.signal);
  const { ms, pid } = await sites.restart('north');
  const rows = [
    { name: `restart on ${transfers.toLocaleString('en')} transfers`, unit: 'ms', value: ms },
    { name: '… resident memory', unit: 'MB', value: residentBytesOf(pid) / 1e6 },
    { name: '… at its peak', unit: 'MB', value: peakResidentBytesOf(pid) / 1e6 },
  ];
  if (!(await payers.matches('north', SIDES))) throw new Error('the restarted site serves wrong balances');
  return rows;
}

async function shares(build: Build, sandbox: Sandbox, { batch }: Options): Promise<readonly Row[]> {
  const urls = (await startNodes(build, SERVERS, sandbox)).map(({ ports }) => urlOf(ports));
  return measureShares(await startSites(urls, sandbox), batch);
}

/**
 * Loads the banks by turns, and checks their balances.
 *
 * @param groups by name: sides that reach each other. All groups take their load at the same time
 */
async function compare(
  banks: readonly [ours: Bank, etcd: Bank],
  groups: Readonly<Record<string, readonly Side[]>>,
  { rounds, seconds, batch }: Options,
  signal: AbortSignal,
): Promise<readonly Row[]> {
  const all = banks.map((bank) => new Payers(bank, batch));
  const turns: { readonly bank: Bank; readonly group: string; readonly figures: Figures }[] = [];
  for (let round = 0; round <= rounds; round += 1) {
    for (const payers of all) {
      const endsAt = performance.now() + 1_000 * seconds * (round === 0 ? WARM_TURNS : 1);
      const drives = Object.entries(groups).map(async ([group, sides]) => {
        const figures = await payers.drive(sides, () => performance.now() < endsAt && !signal.aborted);
        if (round > 0) turns.push({ bank: payers.bank, group, figures });
      });
      await Promise.all(drives);
    }
  }
  for (const payers of all) for (const sides of Object.values(groups)) await payers.verify(sides, signal);
  return Object.keys(groups).flatMap((group) => {
    const medians = (key: keyof Figures): readonly number[] =>
      banks.map((bank) =>
        median(
          turns.filter((one) => one.bank === bank && one.group === group).map((one) => one.figures[key]),
        ),
      );
    return [
      besideEtcd(`${group}: settled transfers`, '1/s', medians('perSecond')),
      besideEtcd('… p50', 'ms', medians('p50Ms')),
      besideEtcd('… p99', 'ms', medians('p99Ms')),
    ];
  });
}

/** @param pids of our nodes and sites */
function memoryRows(name: string, pids: Bank['pids'], sites: Bank, etcd: Bank): readonly Row[] {
  const mbOf = (all: Bank['pids']): number =>
    all.reduce((mb: number, pid) => mb + residentBytesOf(pid) / 1e6, 0);
  return [
    besideEtcd(`${name}: memory of all processes`, 'MB', [mbOf(pids), mbOf(etcd.pids)]),
    {
      name: '… of the larger ledger process',
      unit: 'MB',
      value: Math.max(...sites.pids.map(residentBytesOf)) / 1e6,
    },
  ];
}

/** There is no ratio to 0. */
function besideEtcd(name: string, unit: string, [value = NaN, theirs = NaN]: readonly number[]): Row {
  return { name, unit, value, reference: { name: 'etcd', value: theirs, ratio: value / (theirs || NaN) } };
}
