/** Writes the files of a run: its results, its evidence, and the reports made of them. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { CloseReport } from '../kernel/cluster.ts';
import type { Localized } from '../kernel/messages/message.ts';
import type { CheckResult } from '../checkers/checker.ts';
import { renderReport } from '../reports/html/run-report.ts';
import { renderJunit } from '../reports/junit.ts';
import { Phrasebook } from '../reports/phrasebook.ts';
import { VERSION } from '../reports/results.ts';
import type { Environment, EvidenceFile, Order, Results, Run } from '../reports/results.ts';
import { writeCheck, writeMeasurement, writeProof } from '../reports/stored.ts';
import type { Proven } from '../reports/stored.ts';
import type { Timeline } from '../reports/timeline.ts';
import type { Measurement } from '../nemesis/lab.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { FILES, writeJson } from './run-directory.ts';
import { verdictOf } from './verdict.ts';
import type { Trouble } from '../reports/trouble.ts';

interface Happened {
  readonly nodes: readonly string[];
  readonly measurements: readonly Measurement[];
  readonly proofs: readonly Proven[];
  readonly troubles: readonly Trouble[];
  readonly cleanUp: CloseReport;
  readonly checks: readonly CheckResult[];
  /** checkers that the scenario switches off */
  readonly exceptions?: readonly { readonly checker: string; readonly reason: Localized }[];
  readonly writes: Results['writes'];
  /** faults that were injected */
  readonly faults: number;
  readonly timeline: Timeline;
  readonly interrupted: boolean;
  readonly runId: string;
  readonly scenario: Pick<Scenario, 'name' | 'says'>;
  readonly target?: string;
  readonly order: Pick<Order, 'backend' | 'rounds' | 'seed'>;
  readonly startedAt: string;
  readonly tookMs: number;
  readonly environment: Environment;
}

export function leaveReports(directory: string, happened: Happened): Run {
  const results = resultsOf(happened);
  const evidence = evidenceOf(happened.proofs);
  const { proofs } = evidence;
  writeJson(directory, FILES.results, results);
  writeJson(directory, FILES.evidence, evidence);
  writeFileSync(path.join(directory, FILES.junit), renderJunit([{ results, proofs }]));
  const { timeline } = happened;
  const report = renderReport({ results, evidence, timeline });
  writeFileSync(path.join(directory, FILES.report), report);
  return { results, proofs, directory };
}

function evidenceOf(proofs: readonly Proven[]): EvidenceFile {
  const book = new Phrasebook();
  return { version: VERSION, proofs: proofs.map((one) => writeProof(one, book)), messages: book.phrases };
}

function resultsOf(happened: Happened): Results {
  const book = new Phrasebook();
  const { scenario, order, nodes, checks, proofs, troubles, cleanUp, faults, interrupted } = happened;
  const { leftovers } = cleanUp;
  const { verdict, reasons } = verdictOf({ checks, proofs, troubles, leftovers, faults, interrupted });
  return {
    version: VERSION,
    runId: happened.runId,
    scenario: scenario.name,
    ...(happened.target !== undefined && { target: happened.target }),
    says: book.write(scenario.says),
    backend: order.backend,
    nodes,
    rounds: order.rounds,
    seed: order.seed,
    startedAt: happened.startedAt,
    tookMs: happened.tookMs,
    verdict,
    reasons: reasons.map((reason) => book.write(reason)),
    writes: happened.writes,
    measurements: happened.measurements.map((one) => writeMeasurement(one, book)),
    checks: checks.map((check) => writeCheck(check, book)),
    exceptions: (happened.exceptions ?? []).map((one) => ({ ...one, reason: book.write(one.reason) })),
    troubles: troubles.map(({ said }) => book.write(said)),
    interrupted,
    cleanUp,
    environment: happened.environment,
    messages: book.phrases,
  };
}
