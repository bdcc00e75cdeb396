import { FaultError } from '../fault.ts';
import type { Evidence, Fault } from '../fault.ts';
import { hold } from './hold.ts';

const EVIDENCE: Evidence = { ok: true, checks: [], dropped: 1, droppedBytes: 1 };

describe('a fault that is held', () => {
  it('stays in force until it is ended, proven before it is lifted, and checked afterwards', async () => {
    const steps: string[] = [];
    const { injected, end } = await hold(faultOf(steps), () => void steps.push('proven'));
    expect(injected.beganAt).toBe(1);
    expect(steps).toEqual(['inject']);
    expect(await end()).toEqual({ liftedAt: 2, evidence: EVIDENCE });
    expect(steps).toEqual(['inject', 'evidence', 'proven', 'lift', 'heal', 'lift']);
  });

  it('says why it could not begin', async () => {
    const fault = { ...faultOf([]), inject: async () => Promise.reject(new FaultError('no such node')) };
    await expect(hold(fault, () => undefined)).rejects.toThrow('no such node');
  });

  it('can be ended again when lifting failed', async () => {
    const steps: string[] = [];
    let failures = 3;
    const lift = async (): Promise<number> => {
      failures -= 1;
      return failures >= 0 ? Promise.reject(new FaultError('the engine is away')) : 2;
    };
    const sound = faultOf(steps);
    const fault = { ...sound, lift, heal: async () => (await lift(), sound.heal()) };
    const { end } = await hold(fault, () => undefined);
    await expect(end()).rejects.toThrow('the engine is away');
    expect(await end()).toEqual({ liftedAt: 2, evidence: EVIDENCE });
  });
});

function faultOf(steps: string[]): Fault {
  const done =
    <T>(step: string, result: T) =>
    async (): Promise<T> => {
      steps.push(step);
      return result;
    };
  return {
    name: 'test',
    means: 'a list of steps',
    inject: done('inject', { beganAt: 1, completeAt: 1 }),
    evidence: done('evidence', EVIDENCE),
    lift: done('lift', 2),
    heal: done('heal', EVIDENCE),
  };
}
