import type { Clock } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { AddressLookup } from './address-lookup.ts';

const PEER = 'peer' as NodeId;
const ADDRESS = '/ip4/127.0.0.1/tcp/9000';

describe('address lookup', () => {
  it('pass on where a member listens', async () => {
    const { lookup, introduced, timers } = make([[ADDRESS, `${ADDRESS}1`]]);
    lookup.startLookup(PEER);
    await turn();
    expect(introduced).toEqual([ADDRESS, `${ADDRESS}1`]);
    expect(timers).toEqual([]);
  });

  it('ask again at growing intervals while a member is silent or does not listen yet', async () => {
    const { lookup, introduced, timers } = make([null, [], [ADDRESS]]);
    lookup.startLookup(PEER);
    await turn();
    await fire(timers, 500);
    await fire(timers, 1_000);
    expect(introduced).toEqual([ADDRESS]);
  });

  it('wait for the other lung first, then ask only for members that it has not met', async () => {
    let isKnown = true;
    const { lookup, introduced, timers } = make([[ADDRESS]], {
      firstMs: 1_000,
      isKnown: () => isKnown,
    });
    lookup.startLookup(PEER);
    lookup.startLookup(PEER);
    await fire(timers, 1_000);
    expect([introduced, timers]).toEqual([[], []]);
    isKnown = false;
    lookup.startLookup(PEER);
    await fire(timers, 1_000);
    expect(introduced).toEqual([ADDRESS]);
    lookup.stop();
    lookup.startLookup(PEER);
    expect(timers).toEqual([]);
  });

  it('end after a number of attempts, and at once when stopped', async () => {
    const { lookup, timers } = make([]);
    lookup.startLookup(PEER);
    await turn();
    await fire(timers, 500);
    await fire(timers, 1_000);
    expect(timers).toEqual([]);
    lookup.startLookup(PEER);
    await turn();
    lookup.stop();
    expect(timers).toEqual([]);
  });

  it('take a limited number of new addresses from one member in ten minutes', async () => {
    const answer = (n: number): string[] => Array.from({ length: 16 }, (_, i) => `/ip4/10.0.${n}.${i}/tcp/1`);
    let now = 0;
    const answers = [0, 1, 2, 0, 3, 4].map(answer);
    const { lookup, introduced } = make(answers, { monotonicMs: () => now });
    for (const peer of [PEER, PEER, PEER, PEER, 'other' as NodeId]) lookup.startLookup(peer);
    await turn();
    now = 600_000;
    lookup.startLookup(PEER);
    await turn();
    expect(introduced).toEqual([0, 1, 0, 3, 4].flatMap(answer));
  });

  it('are delayed while this node is strained, and skipped if they are unnecessary by then', async () => {
    let isKnown = false;
    const { lookup, introduced, timers } = make([['/ip4/10.0.0.2/tcp/9000']], {
      putOffMs: 8_000,
      isKnown: () => isKnown,
    });
    lookup.startLookup(PEER);
    isKnown = true;
    await fire(timers, 8_000);
    expect(introduced).toEqual([]);
    expect(timers).toEqual([]);
  });
});

interface Timer {
  readonly ms: number;
  readonly run: () => void;
}

function make(
  answers: (readonly string[] | null)[],
  {
    firstMs: initialDelayMs = 0,
    putOffMs = 0,
    isKnown: isAddressKnown = (): boolean => false,
    monotonicMs: getMonotonicMs = (): number => 0,
  } = {},
) {
  const introduced: string[] = [];
  const timers: Timer[] = [];
  const clock: Clock = {
    getWallMs: () => 0,
    getMonotonicMs,
    setTimer: (ms, run) => {
      const timer = { ms, run };
      timers.push(timer);
      return () => {
        const at = timers.indexOf(timer);
        if (at >= 0) timers.splice(at, 1);
      };
    },
  };
  const lookup = new AddressLookup(
    {
      clock,
      isAddressKnown,
      requestAddresses: async () => answers.shift() ?? null,
      addAddress: (address) => introduced.push(address),
      getOverloadDelayMs: () => putOffMs,
    },
    { initialDelayMs, minRetryDelayMs: 500, maxAttempts: 3 },
  );
  return { lookup, introduced, timers };
}

async function fire(timers: Timer[], ms: number): Promise<void> {
  const timer = timers.shift();
  expect(timer?.ms).toBe(ms);
  timer?.run();
  await turn();
}

async function turn(): Promise<void> {
  await new Promise(setImmediate);
}
