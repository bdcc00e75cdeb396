import { setImmediate } from 'node:timers/promises';
import { HandClock } from '../../../../test/support/hand-clock.ts';
import { nodeId } from '../../../../test/support/http-lung-world.ts';
import type { Endpoint } from '../client/endpoint.ts';
import type { MemberClient } from '../client/member-client.ts';
import { RunningRequests } from '../client/running-requests.ts';
import { RequestFetcher } from './request-fetcher.ts';

it.each([200, 204])(
  'pauses if a member ends each pickup at once, empty and with status %i',
  async (status) => {
    const clock = new HandClock();
    let pickupCount = 0;
    const send = () => {
      pickupCount += 1;
      return setImmediate({ kind: 'authenticated', status, body: new Uint8Array(0) });
    };
    const fetcher = new RequestFetcher(
      {
        clock,
        client: { send } as unknown as MemberClient,
        runningRequests: new RunningRequests(),
        findEndpoint: () => ({}) as Endpoint,
        findOwnUrl: () => null,
      },
      1_000,
    );

    fetcher.startFetching(nodeId(2));
    for (let step = 0; step < 100; step += 1) {
      await setImmediate();
      clock.pass(9);
    }
    fetcher.stop();

    // Each of the two slots has sent a pickup at the start, and another after 500 ms.
    expect(pickupCount).toBe(4);
  },
);
