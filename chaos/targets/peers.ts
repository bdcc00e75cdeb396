/** docs/PEERS.md: what the gates of all shipped targets showed on one machine, side by side. */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import path from 'node:path';
import { readHistory } from '../history/read.ts';
import type { HistoryLine } from '../history/line.ts';
import { namedBy } from '../faults/registry.ts';
import { english, say } from '../kernel/messages/message.ts';
import type { Verdict } from '../kernel/verdict.ts';
import type { Attempt } from '../reports/gate.ts';
import type { Results, Run } from '../reports/results.ts';
import { FILES, readOrder, readResults } from '../runner/run-directory.ts';

const GAP = english(say('target.gap'));

/** The experiments that all targets share, in targets/experiments. */
const SHARED = ['kill', 'freeze', 'minority', 'majority', 'power-cut'];

/** The directory beside the page that has the reports. */
const REPORTS = 'peers';

export interface Peer {
  readonly name: string;
  readonly tried: readonly Attempt[];
  readonly verdict: Verdict;
  /** for each experiment that broke a claim: the directory of the smallest run that breaks the same claims */
  readonly shrunk: readonly string[];
}

/** Writes the page, and beside it the reports of the shrunk runs. */
export async function writePeers(file: string, peers: readonly Peer[]): Promise<void> {
  mkdirSync(path.join(path.dirname(file), REPORTS), { recursive: true });
  for (const directory of peers.flatMap(({ shrunk }) => shrunk))
    copyFileSync(
      path.join(directory, FILES.report),
      path.join(path.dirname(file), reportOf(readResults(directory))),
    );
  writeFileSync(file, await renderPeers(peers));
}

async function renderPeers(peers: readonly Peer[]): Promise<string> {
  const [first] = peers.flatMap(({ tried }) => tried);
  if (first === undefined) throw new RangeError('nothing was run');
  const { environment, startedAt, seed } = first.results;
  const costs = peers.map(async ({ name, tried }) => [
    name,
    ...(await costOf(runOf(name, 'minority', tried))),
  ]);
  const rows = peers.map(({ name, tried }) => [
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
      await Promise.all(costs),
    ),
    ...peers.flatMap(sectionOf),
  ].join('\n');
}

function sectionOf({ name, tried, shrunk }: Peer): readonly string[] {
  const rows = tried.map(({ results, directory, verdict }) => {
    const claims = (wanted: string): string =>
      results.checks.flatMap((check) => (check.verdict === wanted ? check.checker : [])).join(', ') || '–';
    const recovery = Math.max(
      ...results.measurements.filter(({ what }) => what !== GAP).map(({ ms }) => ms ?? Infinity),
    );
    return [
      `${results.scenario.slice(name.length + 1)}${verdict === 'pass' ? '' : ` (gate: ${verdict})`}`,
      scheduleOf(directory),
      String(results.writes.ok),
      seconds(recovery),
      claims('pass'),
      claims('fail'),
    ];
  });
  const examples = shrunk.flatMap((directory) => {
    const results = readResults(directory);
    const report = `[${results.scenario.slice(name.length + 1)}](${reportOf(results)})`;
    return results.checks.flatMap(({ checker, violations: [example] }) =>
      example === undefined ? [] : [[report, scheduleOf(directory), checker, example.text]],
    );
  });
  return [
    `## ${name}`,
    '',
    `\`npm run chaos -- --target targets/${name}/target.yml --seed ${tried[0]?.results.seed}\``,
    'repeats these runs, and writes a report for each.',
    '',
    ...tableOf(['experiment', 'schedule', 'writes', 'recovery', 'held', 'broken'], rows),
    ...(examples.length === 0 ? [] : tableOf(['report', 'shrunk schedule', 'broken', 'example'], examples)),
  ];
}

function scheduleOf(directory: string): string {
  const told = readOrder(directory).schedule.steps.flatMap((step) => {
    if (step.do !== 'fault') return [];
    const { spec, leader = '', holdMs } = step;
    const nodes = (spec.kind === 'partition' ? spec.isolated : undefined) ?? namedBy(spec);
    const who = nodes.length === 1 ? '1 node' : `${nodes.length} nodes`;
    return `${spec.kind} of ${who}${nodes.includes(leader) ? ' (leader)' : ''}, ${seconds(holdMs)}`;
  });
  return told.join('; ') || 'no fault';
}

/** Relative to the page. */
function reportOf({ scenario }: Results): string {
  return `${REPORTS}/${scenario.replace('/', '-')}.html`;
}

function runOf(name: string, experiment: string, tried: readonly Run[]): Run | undefined {
  return tried.find(({ results }) => results.scenario === `${name}/${experiment}`);
}

async function costOf(run: Run | undefined): Promise<readonly string[]> {
  const lines: HistoryLine[] = [];
  if (run !== undefined)
    for await (const line of readHistory(path.join(run.directory, FILES.history))) lines.push(line);
  const [first, last] = lines.filter((line) => line.type === 'usage');
  if (run === undefined || first === undefined || last === undefined) return ['–', '–', '–'];
  const ms = last.at - first.at;
  const answered = lines.filter(({ type, at }) => type === 'ok' && at > first.at && at <= last.at);
  return [
    ((1000 * answered.length) / ms).toFixed(0),
    `${((100 * (last.cpuMs - first.cpuMs)) / ms).toFixed(1)} % of a core`,
    `${(last.memoryBytes / run.results.nodes.length / 1e6).toFixed(0)} MB`,
  ];
}

function summaryOf({ measurements, checks }: Results): string {
  const gap = measurements.find(({ what }) => what === GAP);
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
