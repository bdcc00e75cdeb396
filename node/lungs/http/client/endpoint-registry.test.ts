/** The registry does not keep probing the URLs of a member that accepts no incoming connections (case Q08). */
import { setImmediate } from 'node:timers/promises';
import { HandClock } from '../../../../test/support/hand-clock.ts';
import { nodeId } from '../../../../test/support/http-lung-world.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { HostResolver } from '../../../system/network/host-resolver.ts';
import { NO_PROXIES } from '../../../system/network/socket-pool.ts';
import { silentLogger as logger } from '../../../test/contract/lung-kit.ts';
import { HTTP_LUNG_DEFAULTS } from '../options.ts';
import { EndpointRegistry } from './endpoint-registry.ts';
import type { RequestOutcome } from './member-client.ts';
import { RunningRequests } from './running-requests.ts';

const CLOSED_MEMBER = nodeId(2);
const OTHER_MEMBER = nodeId(3);
const MEMBER_URL = 'http://closed.test:8000';
const TIMEOUT: RequestOutcome = { kind: 'failed', step: 'connect', reason: 'timeout', wasCutOff: false };

it('stops probing the URL at which a member responded before its site was closed', async () => {
  const site = await startRegistry(CLOSED_MEMBER);
  const endpoint = site.registry.findEndpoint(CLOSED_MEMBER);
  if (endpoint === undefined) throw new Error('the member has not responded');
  site.responder = null;
  for (let failure = 0; failure < 3; failure += 1) site.registry.recordFailure(endpoint, TIMEOUT);

  site.registry.openReverseChannel(CLOSED_MEMBER);
  await site.countProbes(20);

  expect(await site.countProbes(500)).toBe(0);
  expect(site.registry.listFailures()).toEqual([]);
});

describe('a URL that a closed member names, and at which nobody has responded', () => {
  const startWithClosedSite = async (): Promise<Site> => {
    const site = await startRegistry(null);
    site.registry.openReverseChannel(CLOSED_MEMBER);
    site.registry.noteClosedAddress(CLOSED_MEMBER, MEMBER_URL);
    await site.countProbes(20);
    return site;
  };

  it('is probed only once in ten minutes, in case the claim is false', async () => {
    const site = await startWithClosedSite();

    expect([await site.countProbes(500), await site.countProbes(300)]).toEqual([0, 1]);
  });

  it('is used as soon as the site has opened', async () => {
    const site = await startWithClosedSite();
    site.responder = CLOSED_MEMBER;

    site.registry.closeReverseChannel(CLOSED_MEMBER);
    await site.countProbes(1);

    expect(site.registry.findEndpoint(CLOSED_MEMBER)?.url).toBe(MEMBER_URL);
  });

  it('is used as soon as another member names it', async () => {
    const site = await startWithClosedSite();
    site.responder = OTHER_MEMBER;

    site.registry.addRequesterAddress(OTHER_MEMBER, MEMBER_URL);
    await site.countProbes(1);

    expect(site.registry.findEndpoint(OTHER_MEMBER)?.url).toBe(MEMBER_URL);
  });
});

interface Site {
  readonly registry: EndpointRegistry;
  /** The member that responds at `MEMBER_URL`, or null if a firewall drops the requests. */
  responder: NodeId | null;
  /** Lets the time pass, and returns the number of probes of `MEMBER_URL` in that time. */
  readonly countProbes: (seconds: number) => Promise<number>;
}

/** Starts a registry in which `MEMBER_URL` is configured, and waits for the first probe. */
async function startRegistry(responder: NodeId | null): Promise<Site> {
  const clock = new HandClock();
  let probeCount = 0;
  const registry = new EndpointRegistry(
    {
      self: nodeId(1),
      clock,
      logger,
      hostResolver: new HostResolver({ clock, logger }),
      runningRequests: new RunningRequests(),
      emit: () => undefined,
      sendProbe: async ({ reverseChannel }) => {
        if (reverseChannel !== null) return createResponse(CLOSED_MEMBER);
        probeCount += 1;
        return site.responder === null ? TIMEOUT : createResponse(site.responder);
      },
    },
    HTTP_LUNG_DEFAULTS,
    NO_PROXIES,
  );
  const countProbes = async (seconds: number): Promise<number> => {
    probeCount = 0;
    for (let second = 0; second < seconds; second += 1) {
      clock.pass(1_000);
      await setImmediate();
    }
    return probeCount;
  };
  const site: Site = { registry, responder, countProbes };

  registry.add(MEMBER_URL, 'configured');
  registry.start();
  await setImmediate();
  return site;
}

function createResponse(member: NodeId): RequestOutcome {
  return {
    kind: 'authenticated',
    member,
    status: 204,
    recordCount: null,
    flags: {},
    wallMs: null,
    body: new Uint8Array(0),
    hasDuplicateIdentity: false,
    rttMs: 1,
  };
}
