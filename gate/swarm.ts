/**
 * The workload `swarm` plays seeds of the simulator (sim/draw.ts). Each draws a cluster of its own, and a minute of
 * overlapping faults that no scenario has planned. The run's seed chooses them, so each gate searches elsewhere.
 */
import { availableParallelism } from 'node:os';
import { z } from 'zod';
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, InferOp, TargetWorkload } from 'aethel-chaos/plugin';
import { NO_WISHES } from '../sim/draw.ts';
import { swarm } from '../sim/swarm.ts';
import { VirtualTime } from './cluster/simulated/time.ts';
import { OBSERVED } from './observations.ts';
import { Claim } from './settings.ts';

const Seeds = z.int().min(1).max(1_000_000);
/** A thread needs a second to start. */
const JOBS_MAX = 4;

const swarmHolds: Checker = {
  name: 'swarm',
  claim: 'simulated clusters keep their promises under random faults',
  begin() {
    const seen: InferOp<typeof OBSERVED.swarm>['value'][] = [];
    return {
      add: (op) => void (OBSERVED.swarm.is(op) && seen.push(op.value)),
      evaluate() {
        const failed = seen.flatMap((one) => one.failed);
        const seeds = seen.reduce((sum, one) => sum + one.seeds, 0);
        const violations = failed.map(({ seed, text }) => ({
          what: `${text} (npm run sim -- run --seed ${seed})`,
          at: null,
          node: null,
        }));
        const promises = failed.flatMap(({ promise }) => promise ?? []);
        return requireCoverage({ ...createFinding(violations, `${seeds} seeds`), promises }, [
          seeds > 0,
          'no seed was played',
        ]);
      },
    };
  },
};

export const swarmWorkload: TargetWorkload = {
  name: 'swarm',
  claims: { swarm: Claim },
  actions: { swarm: { fields: { seeds: Seeds } } },
  createCheckers: (claims) => ('swarm' in claims ? [swarmHolds] : []),
  open: ({ time, history, progress, signal }, { seed }) => ({
    findAction({ action, fields }) {
      if (action !== 'swarm') return null;
      const perform = async (): Promise<void> => {
        const seeds = Seeds.parse(fields['seeds']);
        const jobs = Math.min(availableParallelism(), JOBS_MAX);
        const playing = swarm(
          { from: seed * seeds, seeds, jobs, wishes: NO_WISHES, failuresMax: 1, signal },
          (_, done) => {
            if (done % 20 === 0) progress(`${done} of ${seeds} seeds`);
          },
        );
        const { results, failed } = await (time as VirtualTime).pausedFor(playing);
        const told = failed.map((one) => ({
          seed: one.seed,
          promise: one.promise,
          text: (one.text ?? '').slice(0, 500),
        }));
        history.add(OBSERVED.swarm.op({ seeds: results.length, failed: told }));
      };
      return {
        unsupportedReason: time instanceof VirtualTime ? null : 'it would starve real nodes',
        perform,
      };
    },
  }),
};
