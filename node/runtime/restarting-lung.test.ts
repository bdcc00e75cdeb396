import type { Clock, Lung, LungEffect, LungSink } from '../ports.ts';
import { RestartingLung } from './restarting-lung.ts';

class FailingLung implements Lung {
  readonly name = 'p2p';
  readonly addresses: string[] = [];
  readonly performed: LungEffect[] = [];
  isStopped = false;
  readonly #failure: Error | null;

  constructor(failure: Error | null) {
    this.#failure = failure;
  }

  async start(_sink: LungSink): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
  }

  perform(effect: LungEffect): void {
    this.performed.push(effect);
  }

  addAddress(address: string): void {
    this.addresses.push(address);
  }
}

describe('a restarting lung', () => {
  it('reports the first failure, then tries new lungs until one works, and gives it all known addresses', async () => {
    const { clock, fire } = manualClock();
    const taken = new Error('EADDRINUSE');
    const lungs = [new FailingLung(taken), new FailingLung(taken), new FailingLung(null)];
    const tries: (Error | null)[] = [];
    let made = 0;
    const restarting = new RestartingLung(
      {
        createLung: () => lungs[made++] ?? new FailingLung(null),
        clock,
        onRetryFinished: (error) => tries.push(error),
      },
      { name: 'p2p', minRetryDelayMs: 400, maxRetryDelayMs: 5_000 },
    );
    restarting.addAddress('/ip4/127.0.0.1/tcp/1');
    await expect(restarting.start(() => {})).rejects.toBe(taken);
    expect(restarting.isStarted).toBe(false);

    expect(await fire()).toEqual([400]);
    expect(tries).toEqual([taken]);
    expect(await fire()).toEqual([500]);
    expect(tries).toEqual([taken, null]);
    expect(restarting.isStarted).toBe(true);
    expect(restarting.current).toBe(lungs[2]);
    expect(lungs.map(({ isStopped }) => isStopped)).toEqual([true, true, false]);
    expect(lungs.map(({ addresses }) => addresses)).toEqual(lungs.map(() => ['/ip4/127.0.0.1/tcp/1']));
    restarting.perform({ type: 'publish', bytes: new Uint8Array(1) });
    expect(lungs[2]?.performed).toHaveLength(1);
    expect(await fire()).toEqual([]);
  });

  it('lengthens its pauses only up to the limit', async () => {
    const { clock, fire } = manualClock();
    const restarting = new RestartingLung(
      { createLung: () => new FailingLung(new Error('no')), clock, onRetryFinished: () => {} },
      { name: 'p2p', minRetryDelayMs: 400, maxRetryDelayMs: 600 },
    );
    await expect(restarting.start(() => {})).rejects.toThrow('no');

    const pausesMs = [await fire(), await fire(), await fire(), await fire()];

    expect(pausesMs.flat()).toEqual([400, 500, 600, 600]);
  });

  it('ends its attempts when it is stopped', async () => {
    const { clock, fire } = manualClock();
    let made = 0;
    const createLung = (): Lung => {
      made += 1;
      return new FailingLung(new Error('no'));
    };
    const restarting = new RestartingLung(
      { createLung, clock, onRetryFinished: () => {} },
      { name: 'p2p', minRetryDelayMs: 10, maxRetryDelayMs: 10 },
    );
    await expect(restarting.start(() => {})).rejects.toThrow('no');
    await restarting.stop();
    expect(await fire()).toEqual([]);
    expect(made).toBe(1);
  });
});

/** Timers run when told to. */
function manualClock(): { readonly clock: Clock; readonly fire: () => Promise<readonly number[]> } {
  let pending: { ms: number; run: () => void }[] = [];
  const clock: Clock = {
    getWallMs: () => 0,
    getMonotonicMs: () => 0,
    setTimer: (ms, run) => {
      const timer = { ms, run };
      pending.push(timer);
      return () => {
        pending = pending.filter((one) => one !== timer);
      };
    },
  };
  const fire = async (): Promise<readonly number[]> => {
    const due = pending;
    pending = [];
    for (const { run } of due) run();
    await new Promise(setImmediate);
    return due.map(({ ms }) => ms);
  };
  return { clock, fire };
}
