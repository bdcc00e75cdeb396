/** docs/PEERS.md: what the gates of all shipped targets showed on one machine, side by side. */
import { readFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import path from 'node:path';
import type { Results } from '../reports/results.ts';
import type { Run } from '../runner/leave.ts';
import { FILES } from '../runner/run-directory.ts';
import { faultOf } from './experiment.ts';
import type { TargetGate, Tried } from './gate.ts';
import { Line, linesOf } from './history.ts';
import { readExperimentOrder } from './run.ts';

/** The experiments that all targets share, in targets/experiments. */
const SHARED = ['kill', 'freeze', 'minority', 'majority', 'power-cut'];

/** @param gates by the name of the target */
export function renderPeers(gates: ReadonlyMap<string, TargetGate>): string {
  const [first] = [...gates.values()].flatMap(({ tried }) => tried);
  if (first === undefined) throw new RangeError('nothing was run');
  const { environment, startedAt, seed } = first.run.results;
  const rows = Array.from(gates, ([name, { tried }]) => [
    `[${name}](#${name})`,
    ...SHARED.map((shared) => {
      const run = runOf(name, shared, tried);
      return run === undefined ? '–' : summaryOf(run.results);
    }),
  ]);
  return [
    '# Other systems in the same lab',
    '',
    `\`npm run chaos -- peers --seed ${seed}\` wrote this page on ${startedAt.slice(0, 10)}.`,
    `The machine had ${environment.cores} cores (${environment.cpu}).`,
    `Its load average over the last 15 minutes of the runs was ${loadavg()[2]?.toFixed(1)}.`,
    'Each figure is of one run, with the settings in [targets/](../targets/).',
    '[TARGETS.md](TARGETS.md) explains the claims.',
    '',
    'The systems promise different things. The lattice has no consensus, so every node takes writes,',
    'also behind a cut, and it does not claim to be linearizable.',
    'Systems with consensus must stop writing without a majority.',
    '',
    '## Longest time in which no node acknowledged a write',
    '',
    'The fault hits the leader, if there is one. `minority` cuts it off. `majority` kills more than half of all nodes.',
    'A kill or a freeze lasts 8 s, the cut 10 s, and the majority is down for 4 s. `power-cut` hits all nodes for 1 s.',
    'The cut is a black hole: it drops packets and tells nobody. PostgreSQL has no failover here.',
    '',
    ...tableOf(['target', ...SHARED], rows),
    '## Cost',
    '',
    'Measured during `minority`. Each client waits about 100 ms between requests, so no system is near its limit.',
    'Memory is that of the processes, without the page cache.',
    '',
    ...tableOf(
      ['target', 'answers per second', 'processor, all nodes', 'memory per node'],
      Array.from(gates, ([name, { tried }]) => [name, ...costOf(runOf(name, 'minority', tried))]),
    ),
    ...Array.from(gates, ([name, { tried }]) => sectionOf(name, tried)).flat(),
  ].join('\n');
}

function sectionOf(name: string, tried: readonly Tried[]): readonly string[] {
  const rows = tried.map(({ run: { results, directory }, verdict }) => {
    const { steps } = readExperimentOrder(directory).experiment;
    const claims = (wanted: string): string =>
      results.checks.flatMap((check) => (check.verdict === wanted ? check.checker : [])).join(', ') || '–';
    const recovery = Math.max(...results.measurements.slice(1).map(({ ms }) => ms ?? Infinity));
    return [
      `${results.scenario.slice(name.length + 1)}${verdict === 'pass' ? '' : ` (gate: ${verdict})`}`,
      steps.map((step) => `${faultOf(step).verb} ${faultOf(step).who}, ${seconds(step.for)}`).join('; '),
      String(results.writes.ok),
      seconds(recovery),
      claims('pass'),
      claims('fail'),
    ];
  });
  const examples = tried.flatMap(({ run: { results } }) =>
    results.checks.flatMap(({ checker, violations: [example] }) =>
      example === undefined
        ? []
        : [`| ${results.scenario.slice(name.length + 1)}: ${checker} | ${example.text} |`],
    ),
  );
  return [
    `## ${name}`,
    '',
    `\`npm run chaos -- --target targets/${name}/target.yml --seed ${tried[0]?.run.results.seed}\``,
    'repeats these runs, and writes a report for each.',
    '',
    ...tableOf(['experiment', 'schedule', 'writes', 'recovery', 'held', 'broken'], rows),
    ...(examples.length === 0 ? [] : ['| broken | example |', '|---|---|', ...examples, '']),
  ];
}

function runOf(name: string, experiment: string, tried: readonly Tried[]): Run | undefined {
  return tried.find(({ run }) => run.results.scenario === `${name}/${experiment}`)?.run;
}

function costOf(run: Run | undefined): readonly string[] {
  const text = run === undefined ? '' : readFileSync(path.join(run.directory, FILES.history), 'utf8');
  const lines = text.split('\n').flatMap((line) => (line === '' ? [] : Line.parse(JSON.parse(line))));
  const [first, last] = linesOf(lines, 'usage');
  if (run === undefined || first === undefined || last === undefined) return ['–', '–', '–'];
  const ms = last.at - first.at;
  const answered = linesOf(lines, 'operation').filter(
    ({ outcome, endedAt }) => outcome === 'ok' && endedAt > first.at && endedAt <= last.at,
  );
  return [
    ((1000 * answered.length) / ms).toFixed(0),
    `${((100 * (last.cpuMs - first.cpuMs)) / ms).toFixed(1)} % of a core`,
    `${(last.memoryBytes / run.results.nodes.length / 1e6).toFixed(0)} MB`,
  ];
}

function summaryOf({ measurements: [gap], checks }: Results): string {
  const lost = checks.find(({ checker }) => checker === 'no-lost-writes')?.numbers?.['lost'] ?? 0;
  return `${seconds(gap?.ms ?? Infinity)}${lost > 0 ? `, **${lost} writes lost**` : ''}`;
}

function seconds(ms: number): string {
  return Number.isFinite(ms) ? `${(ms / 1000).toFixed(1)} s` : '–';
}

function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line), ''];
}
