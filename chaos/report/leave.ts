/** Writes the files of a run: its results, its evidence, and the reports made of them. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { CloseReport } from '../core/cluster.ts';
import type { CheckResult } from '../core/checker.ts';
import { renderReport } from './html/run-report.ts';
import { renderJunit } from './junit.ts';
import { VERSION } from '../core/run/results.ts';
import type { Environment, EvidenceFile, Order, Proof, Results, Run } from '../core/run/results.ts';
import type { Timeline } from './timeline.ts';
import type { Measurement } from '../core/lab.ts';
import type { Translations } from './translation.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import { FILES, writeJson } from '../core/run/run-directory.ts';
import { unprovenOf, verdictOf } from '../core/run/verdict.ts';
import type { Trouble } from '../core/run/trouble.ts';

interface Happened {
  readonly nodes: readonly string[];
  readonly measurements: readonly Measurement[];
  readonly proofs: readonly Proof[];
  readonly troubles: readonly Trouble[];
  readonly cleanUp: CloseReport;
  readonly checks: readonly CheckResult[];
  /** checkers that the scenario switches off */
  readonly exceptions?: readonly { readonly checker: string; readonly reason: string }[];
  readonly writes: Results['writes'];
  /** faults that were injected */
  readonly faults: number;
  readonly timeline: Timeline;
  readonly interrupted: boolean;
  readonly runId: string;
  readonly scenario: Pick<Scenario, 'name' | 'says'>;
  readonly target?: string;
  readonly translations?: Translations | undefined;
  readonly order: Pick<Order, 'backend' | 'rounds' | 'seed'>;
  readonly startedAt: string;
  readonly tookMs: number;
  readonly environment: Environment;
}

export function leaveReports(directory: string, happened: Happened): Run {
  const results = resultsOf(happened);
  const evidence: EvidenceFile = { version: VERSION, proofs: happened.proofs };
  const { proofs } = evidence;
  writeJson(directory, FILES.results, results);
  writeJson(directory, FILES.evidence, evidence);
  writeFileSync(path.join(directory, FILES.junit), renderJunit([{ results, proofs }]));
  const { timeline } = happened;
  const report = renderReport({ results, evidence, timeline, translations: happened.translations });
  writeFileSync(path.join(directory, FILES.report), report);
  return { results, proofs, directory };
}

function resultsOf(happened: Happened): Results {
  const { scenario, order, nodes, checks, proofs, troubles, cleanUp, faults, interrupted } = happened;
  const { leftovers } = cleanUp;
  const { verdict, reasons } = verdictOf({ checks, proofs, troubles, leftovers, faults, interrupted });
  return {
    version: VERSION,
    runId: happened.runId,
    scenario: scenario.name,
    ...(happened.target !== undefined && { target: happened.target }),
    says: scenario.says,
    backend: order.backend,
    nodes,
    rounds: order.rounds,
    seed: order.seed,
    startedAt: happened.startedAt,
    tookMs: happened.tookMs,
    verdict,
    reasons,
    unproven: unprovenOf(happened)[0] ?? null,
    writes: happened.writes,
    // JSON has no Infinity, so "never" is stored as null.
    measurements: happened.measurements.map((one) => ({
      ...one,
      ms: Number.isFinite(one.ms) ? one.ms : null,
    })),
    checks,
    exceptions: happened.exceptions ?? [],
    troubles: troubles.map(({ said }) => said),
    interrupted,
    cleanUp,
    environment: happened.environment,
  };
}
