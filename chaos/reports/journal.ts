/**
 * journal.json: a run in the format of the Chaos Toolkit's journal. The claims are its steady-state hypothesis; faults,
 * their evidence and the measured times are its method. It is only a record: the Chaos Toolkit cannot run the
 * experiment.
 *
 * @see https://chaostoolkit.org/reference/api/journal/
 */
import type { Verdict } from '../kernel/verdict.ts';
import type { Activity, Course } from './activities.ts';
import { isOfTarget } from './results.ts';

/** The format has no status for a run that proves nothing. We use `aborted`, because `completed` reads as a pass. */
const STATUS: Readonly<Record<Verdict, string>> = {
  pass: 'completed',
  fail: 'failed',
  inconclusive: 'aborted',
  unsupported: 'aborted',
  error: 'aborted',
  interrupted: 'interrupted',
};

export function journalOf({ results, end, activities }: Course): object {
  const { runId, scenario, says, backend, seed, verdict, reasons, environment } = results;
  const timeOf = (at: number): string => new Date(Date.parse(results.startedAt) + at).toISOString();
  const during = (from: number, to: number) => ({
    start: timeOf(from),
    end: timeOf(to),
    duration: Math.round(to - from) / 1000,
  });
  // The format demands a provider. The only way to do any of this again is to replay the whole run.
  const replay = ['replay', runId, ...(isOfTarget(results) ? ['--target', 'FILE'] : [])];
  const provider = { type: 'process', path: 'aethel-chaos', arguments: replay };
  const resultOf = ({ kind, name, from, to, outcome, detail }: Activity) => ({
    activity: {
      type: kind === 'fault' ? 'action' : 'probe',
      name,
      provider,
      ...(kind === 'claim' && { tolerance: true }),
    },
    status: outcome === 'pass' ? 'succeeded' : 'failed',
    ...during(from, to),
    output: `${outcome}: ${detail}`,
    ...(kind === 'claim' && { tolerance_met: outcome === 'pass' }),
  });
  const probes = activities.filter(({ kind }) => kind === 'claim').map(resultOf);
  const run = activities.filter(({ kind }) => kind !== 'claim').map(resultOf);
  return {
    platform: `${environment.kernel}, ${environment.platform}`,
    experiment: {
      title: scenario,
      description: says,
      tags: [backend],
      'steady-state-hypothesis': { title: says, probes: probes.map(({ activity }) => activity) },
      method: run.map(({ activity }) => activity),
    },
    status: STATUS[verdict],
    deviated: verdict === 'fail',
    ...during(0, end),
    steady_states:
      probes.length === 0
        ? {}
        : { after: { steady_state_met: probes.every((probe) => probe.tolerance_met === true), probes } },
    run,
    rollbacks: [],
    aethel: { runId, seed, verdict, reasons },
  };
}
