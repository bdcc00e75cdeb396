/** docs/PEERS.md: what the gates of all shipped targets showed on one machine, side by side. */
import type { Results } from '../reports/results.ts';
import type { TargetGate, Tried } from './gate.ts';

/** The experiments that all targets share, in targets/experiments. */
const SHARED = ['kill', 'freeze', 'minority', 'majority'];

/** @param gates by the name of the target */
export function renderPeers(gates: ReadonlyMap<string, TargetGate>): string {
  const [first] = [...gates.values()].flatMap(({ tried }) => tried);
  if (first === undefined) throw new RangeError('nothing was run');
  const { environment, startedAt, seed } = first.run.results;
  const rows = Array.from(gates, ([name, { tried }]) => [
    `[${name}](#${name})`,
    ...SHARED.map((shared) => {
      const found = tried.find(({ run }) => run.results.scenario === `${name}/${shared}`);
      return found === undefined ? '–' : summaryOf(found.run.results);
    }),
  ]);
  return [
    '# Other systems in the same lab',
    '',
    `\`npm run chaos -- peers --seed ${seed}\` wrote this page on ${startedAt.slice(0, 10)}.`,
    `The machine had ${environment.cores} cores (${environment.cpu}).`,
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
    'A kill or a freeze lasts 8 s, the cut 10 s, and the majority is down for 4 s. PostgreSQL has no failover here.',
    '',
    ...tableOf(['target', ...SHARED], rows),
    ...Array.from(gates, ([name, { tried }]) => sectionOf(name, tried)).flat(),
  ].join('\n');
}

function sectionOf(name: string, tried: readonly Tried[]): readonly string[] {
  const rows = tried.map(({ run: { results }, verdict }) => {
    const claims = (wanted: string): string =>
      results.checks.flatMap((check) => (check.verdict === wanted ? check.checker : [])).join(', ') || '–';
    const recovery = Math.max(...results.measurements.slice(1).map(({ ms }) => ms ?? Infinity));
    return [
      `${results.scenario.slice(name.length + 1)}${verdict === 'pass' ? '' : ` (gate: ${verdict})`}`,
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
    `Run it with \`npm run chaos -- --target targets/${name}/target.yml\`.`,
    '',
    ...tableOf(['experiment', 'writes', 'recovery', 'held', 'broken'], rows),
    ...(examples.length === 0 ? [] : ['| broken | example |', '|---|---|', ...examples, '']),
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
