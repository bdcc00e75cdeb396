/** Three zones with 80 ms and 1 % loss between them: few links cross, and the lattice stays one (ADR 58). */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { selectZoneAwareNeighbours } from '../node/protocol/contact/bridges.ts';
import { computeRingPositions } from '../node/protocol/contact/neighbours.ts';
import { POLICY_DEFAULTS } from '../node/protocol/defaults.ts';
import { haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import {
  INTER_SITE_LINK,
  measureInterSiteTraffic,
  startMultiSiteCluster,
  type MultiSiteCluster,
} from './sites.ts';

const PLAN = { seed: 1, siteCount: 3, nodesPerSite: 6, hasZones: true };

describe('three zones of six nodes', () => {
  it('answer w=zones:N when so many zones have the write on disk, and not sooner', () => {
    const sites = steady();
    for (const zones of [1, 2, 3]) {
      const { outcome, tookMs, having } = write(sites, 0, zones);
      expect(outcome).toMatchObject({ ok: true });
      expect(having).toBeGreaterThanOrEqual(zones);
      expect(tookMs >= 2 * INTER_SITE_LINK.afterMs).toBe(zones > 1);
    }
  });

  it('go on in two zones while the third is cut off, and are one again after the heal', () => {
    const sites = steady();
    const { world, hosts, getSiteNumber, decideNormalDelivery } = sites;
    const inThird = hosts.length - 1;
    world.decideDelivery = (from, to, lung) =>
      (getSiteNumber(from) === 2) === (getSiteNumber(to) === 2)
        ? decideNormalDelivery(from, to, lung)
        : 'drop';
    expect(write(sites, 0, 3).outcome).toMatchObject({ reason: 'acks', zones: { have: 2, need: 3 } });
    world.runTo(world.now + 30_000);
    expect(write(sites, 0, 2).outcome).toMatchObject({ ok: true });
    expect(write(sites, 0, 3)).toMatchObject({ outcome: { unreachable: ['site-2'] }, having: 0 });
    expect(write(sites, inThird, 2).outcome).toMatchObject({ reason: 'zones', reachable: ['site-2'] });
    expect(write(sites, inThird, 1).outcome).toMatchObject({ ok: true });
    expect(haveEqualRoots(hosts)).toBe(false);
    world.decideDelivery = decideNormalDelivery;
    expect(converge(sites, hosts, 3_000)).toBe(true);
    expect(write(sites, inThird, 3).outcome).toMatchObject({ ok: true });
  });

  it('carry writes over HTTP when P2P is cut between the zones, also after most nodes died', () => {
    const sites = steady();
    const { world, hosts, getSiteNumber, decideNormalDelivery } = sites;
    world.decideDelivery = (from, to, lung) =>
      lung === 'p2p' && getSiteNumber(from) !== getSiteNumber(to)
        ? 'drop'
        : decideNormalDelivery(from, to, lung);
    write(sites, 0, 1);
    expect(converge(sites, hosts, 3_000)).toBe(true);
    for (const host of hosts) if (host.number % 6 >= 4) host.kill();
    write(sites, 0, 1);
    expect(
      converge(
        sites,
        hosts.filter(({ isUp }) => isUp),
        5_000,
      ),
    ).toBe(true);
  });
});

it('repairs two zones although a firewall blocks all bridges between them', () => {
  // So many that no node falls back to watching everybody while the other zone is dead.
  const sites = startMultiSiteCluster({ ...PLAN, siteCount: 2, nodesPerSite: 10 });
  const { world, hosts, getSiteNumber, decideNormalDelivery } = sites;
  const members = hosts.map(({ id, number }) => ({
    id,
    ringPositions: computeRingPositions(id),
    zone: `site-${getSiteNumber(number)}`,
  }));
  const endsBridge = members.map((self) => {
    const others = members.filter((other) => other !== self);
    const chosen = selectZoneAwareNeighbours(self, others);
    return others.some(({ id, zone }) => zone !== self.zone && chosen.has(id));
  });
  world.decideDelivery = (from, to) => (getSiteNumber(from) === getSiteNumber(to) ? 'pass' : 'drop');
  for (const host of [0, hosts.length - 1]) write(sites, host, 1);
  world.runTo(world.now + 30_000);
  world.decideDelivery = (from, to, lung) =>
    getSiteNumber(from) !== getSiteNumber(to) && (endsBridge[from] || endsBridge[to])
      ? 'drop'
      : decideNormalDelivery(from, to, lung);
  expect(converge(sites, hosts, POLICY_DEFAULTS.spotCheckIntervalMs + 10_000)).toBe(true);
});

it('sends less than half as many heartbeats between zones as without them', () => {
  const without = measureInterSiteTraffic({ ...PLAN, hasZones: false }, 0);
  expect(measureInterSiteTraffic(PLAN, 0).beat).toBeLessThan(without.beat / 2);
});

it('refuses w=zones at a node without a zone', () => {
  const sites = startMultiSiteCluster({ ...PLAN, nodesPerSite: 1, hasZones: false });
  expect(write(sites, 0, 1)).toMatchObject({ outcome: { reason: 'invalid' }, having: 0 });
});

function steady(): MultiSiteCluster {
  const sites = startMultiSiteCluster(PLAN);
  sites.world.runTo(sites.world.now + 3_000);
  return sites;
}

function converge({ world }: MultiSiteCluster, hosts: readonly Host[], budgetMs: number): boolean {
  return world.pollUntil(() => haveEqualRoots(hosts), world.now + budgetMs, 20);
}

/** @returns `having`: zones that have the write on a disk at the moment of the answer */
function write(
  { world, hosts, getSiteNumber }: MultiSiteCluster,
  at: number,
  zones: number,
): { readonly outcome: WriteOutcome | null; readonly tookMs: number; readonly having: number } {
  const startedAt = world.now;
  const key = `key/${at}/${zones}/${startedAt}`;
  let outcome: WriteOutcome | null = null;
  hosts[at]?.write(
    [{ key, value: '1' }],
    (told) => {
      outcome = told;
    },
    {
      need: zones,
      zones,
      timeoutMs: 2_000,
    },
  );
  world.runUntil(() => outcome !== null, startedAt + 3_000);
  const having = hosts.filter(({ disk }) => [...disk.image.records.values()].some((one) => one.key === key));
  return {
    outcome,
    tookMs: world.now - startedAt,
    having: new Set(having.map(({ number }) => getSiteNumber(number))).size,
  };
}
