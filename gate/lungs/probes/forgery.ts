/**
 * P6: no node merges a record that its author did not sign. The Byzantine member sends genuine and forged records of
 * the same commits, one after the other (sim/lies/commits.ts). The genuine ones are the control.
 */
import { KeysResponse } from '../../../node/http/schemas.ts';
import { TRIAL_KEY_PREFIX } from '../../cluster/trial-keys.ts';
import { poll } from '../../util/poll.ts';
import { ask, recorder } from './probe.ts';
import type { FaultProbe } from './probe.ts';

export const forgery: FaultProbe = async (play, member) => {
  const record = recorder(play, member, 'no-forgery');
  const count = async (kind: 'genuine' | 'forged'): Promise<number | null> => {
    const counts = await Promise.all(
      ['path', 'count'].map(async (how) => {
        const prefix = encodeURIComponent(`${TRIAL_KEY_PREFIX}liar/${how}/${kind}/`);
        const { body } = await ask(play, member, `/api/lattice/state?entries=1&keys=1&prefix=${prefix}`);
        return KeysResponse.safeParse(body).data?.keys?.length ?? NaN;
      }),
    );
    const sum = counts.reduce((a, b) => a + b);
    return Number.isNaN(sum) ? null : sum;
  };
  return {
    inForce: async () => {
      // Between two genuine records, a forged one was sent.
      const hasSeveral = async (): Promise<true | null> => ((await count('genuine')) ?? 0) > 2 || null;
      const found = await poll(hasSeveral, { everyMs: 100, budgetMs: 20_000, signal: play.signal });
      record({
        what: 'has the genuine records of the forger',
        wanted: ['true'],
        found: String(found ?? false),
        isControl: true,
      });
    },
    recovered: async () => {
      record({
        what: 'forged records',
        wanted: ['0'],
        found: (await count('forged'))?.toString() ?? null,
      });
    },
  };
};
