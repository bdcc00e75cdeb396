import { AdaptivePageSize, type PayloadSize, type SizeFailure } from './page-size.ts';
import { MAX_PUSH_BYTES } from './messages.ts';

const LIMIT = 65_536;
const RECORD = 300;

describe('the load of a message', () => {
  it('is halved until it passes a proxy that refuses, told once, and is held for a minute', () => {
    const way = new Way((load) => (load.bytes > LIMIT ? 'refused' : 'passed'));
    way.pushFor(10_000);
    expect(way.loads.maxPushBytes).toBe(65_400);
    expect(way.told).toEqual([{ bytes: expect.any(Number), isRecord: false }]);
    expect(way.failures).toBe(3);
    way.pushFor(45_000);
    expect(way.failures).toBe(3);
    // Tried once more after a minute, then after two.
    way.pushFor(120_000);
    expect(way.failures).toBe(4);
    way.pushFor(20_000);
    expect(way.failures).toBe(5);
    expect(way.told).toHaveLength(1);
  });

  it('finds its way where connections are cut, and does not run into the same cut with every second message', () => {
    const way = new Way((load) => (load.bytes > LIMIT ? 'cut' : 'passed'));
    way.pushFor(50_000);
    expect(way.loads.maxPushBytes).toBeLessThanOrEqual(LIMIT);
    expect(way.failures).toBeLessThanOrEqual(5);
  });

  it('is what it was soon after a proxy takes all again', () => {
    let limit = LIMIT;
    const way = new Way((load) => (load.bytes > limit ? 'refused' : 'passed'));
    way.pushFor(5_000);
    limit = Infinity;
    way.pushFor(65_000);
    expect(way.loads.maxPushBytes).toBe(MAX_PUSH_BYTES);
  });

  it('leaves out a record that alone is refused, and tries it again a minute later', () => {
    const loads = new AdaptivePageSize();
    const sent = { bytes: 60_000, recordCount: 1 };
    expect(loads.onFailure(sent, 'refused', 0)).toEqual({ bytes: 60_000, isRecord: true });
    expect([loads.canCarryRecord(60_000), loads.canCarryRecord(59_999)]).toEqual([false, true]);
    loads.onSuccess({ bytes: 300, recordCount: 1 }, 0, 30_000);
    expect(loads.canCarryRecord(60_000)).toBe(false);
    loads.onSuccess({ bytes: 300, recordCount: 1 }, 0, 61_000);
    expect(loads.canCarryRecord(60_000)).toBe(true);
  });

  it('takes no single record for too large because a lung was cut, nor after it came back', () => {
    const loads = new AdaptivePageSize();
    const sent = { bytes: 60_000, recordCount: 1 };
    for (const now of [0, 100, 200, 300]) expect(loads.onFailure(sent, 'cut', now)).toBeNull();
    expect(loads.canCarryRecord(60_000)).toBe(true);
    expect(loads.onFailure(sent, 'cut', 5_000)).toEqual({ bytes: 60_000, isRecord: true });
    loads.onLungRecovered();
    expect(loads.canCarryRecord(60_000)).toBe(true);
  });

  it('does not blame the size of an ordinary record for cuts', () => {
    const loads = new AdaptivePageSize();
    const sent = { bytes: RECORD, recordCount: 1 };
    loads.onSuccess(sent, 0, 0);
    const told = [1_000, 2_000, 3_000, 4_000].map((now) => loads.onFailure(sent, 'cut', now));
    expect({ told, mayCarry: loads.canCarryRecord(RECORD) }).toEqual({
      told: [null, null, null, null],
      mayCarry: true,
    });
  });

  it('asks for less on a slow line, never for less than any line carries, and for more with each page', () => {
    const loads = new AdaptivePageSize();
    for (let n = 0; n < 10; n += 1) loads.onFailure({ bytes: 0, recordCount: 0 }, null, n);
    expect(loads.maxPullBytes).toBe(65_536);
    loads.onSuccess({ bytes: 0, recordCount: 0 }, 1_000, 100);
    expect(loads.maxPullBytes).toBe(65_536);
    loads.onSuccess({ bytes: 0, recordCount: 0 }, 60_000, 100);
    expect(loads.maxPullBytes).toBe(131_072);
  });

  it('stays smaller for a minute if even that times out while short messages pass', () => {
    const loads = new AdaptivePageSize();
    const short = { bytes: 0, recordCount: 0 };
    const page = { bytes: 65_536, recordCount: 200 };
    for (let n = 0; n < 10; n += 1) loads.onFailure(page, null, n);
    expect(loads.maxPullBytes).toBe(65_536);
    loads.onSuccess(short, 0, 100);
    loads.onFailure(page, null, 200);
    loads.onSuccess(page, page.bytes, 59_000);
    expect([loads.maxPullBytes, loads.maxPushBytes]).toEqual([16_384, 16_384]);
    loads.onSuccess(page, page.bytes, 61_000);
    expect([loads.maxPullBytes, loads.maxPushBytes]).toEqual([32_768, 32_768]);
  });
});

/** One member and endless records for it, a message every 100 ms. */
class Way {
  readonly loads = new AdaptivePageSize();
  readonly told: object[] = [];
  failures = 0;
  readonly #fate: (load: PayloadSize) => 'passed' | Exclude<SizeFailure, null>;
  #now = 0;

  constructor(fate: (load: PayloadSize) => 'passed' | Exclude<SizeFailure, null>) {
    this.#fate = fate;
  }

  pushFor(ms: number): void {
    for (const end = this.#now + ms; this.#now < end; this.#now += 100) {
      const recordCount = Math.max(1, Math.floor(this.loads.maxPushBytes / RECORD));
      const load = { recordCount, bytes: recordCount * RECORD };
      const fate = this.#fate(load);
      if (fate === 'passed') {
        this.loads.onSuccess(load, 0, this.#now);
        continue;
      }
      this.failures += 1;
      const limited = this.loads.onFailure(load, fate, this.#now);
      if (limited !== null) this.told.push(limited);
    }
  }
}
