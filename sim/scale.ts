/**
 * `npm run sim -- scale`: what a lattice costs at 10 to 10,000 nodes, measured in virtual time. It prints the tables of
 * docs/SCALE.md; with `--docs` it also puts them there, and draws the plots.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { POLICY_DEFAULTS } from '../node/protocol/defaults.ts';
import { renderChart, type Line } from './scale-chart.ts';
import { measure, type Findings, type Trial } from './scale-measure.ts';
import { beatsPerSecond, copiesOfBatch, leastRounds, pollsPerSecond } from './scale-formulas.ts';
import { one, table, whole, type Part, type ReportProgress } from './scale-part.ts';
import { rings } from './scale-rings.ts';
import { churn, partition, views } from './scale-views.ts';

const HELP = `Usage: npm run sim -- scale [options]

Measures large lattices in virtual time. Each part takes minutes, and the partition of 1,000 far longer.

  views       30 to 1,000 nodes with bounded views: links, idle traffic, a write, w=majority, a death
  rings       30 to 10,000 nodes: the links that bounded views choose, and what a commit stores
  churn       100 nodes for an hour; every minute one leaves or dies, and a new one joins
  partition   1,000 nodes are cut into three, and heal
  meshes      10 to 10,000 nodes with fixed links: rounds, messages and bytes, with the formula beside each

  --only A,B   these parts only
  --most N     sizes up to N only (default 10000); some parts need at least 30 nodes
  --docs       puts the tables into docs/SCALE.md and draws the plots
  --help

Exit: 0 done, 2 a write was lost or the roots differed, 3 bad arguments.`;

/** Each part measures lattices of at most so many nodes. */
const PARTS: Readonly<Record<string, (most: number, tell: ReportProgress) => Part>> = {
  views,
  rings,
  churn,
  partition,
  meshes,
};

const SIZES = [10, 100, 1_000, 10_000] as const;
/** Links of a node in a mesh, the upper end of what gossipsub aims for. */
const DEGREE = 8;
const SEED = 1;
const WRITES = 20;
/**
 * Long enough to see two slow polls of a member. Shorter for the largest size, which is slow to simulate: 10,000 nodes
 * send 320,000 heartbeats per virtual second.
 */
function idleMs(nodes: number): number {
  return nodes >= 10_000 ? 1_000 : 20_000;
}
/** Long enough for the nodes to start resting. The largest size is measured earlier, also to save time. */
function warmUpMs(nodes: number): number {
  return nodes >= 10_000 ? 1_500 : 7_500;
}
const BUSY_MS = 2_000;
/** A shorter window sees no slow poll. */
const POLL_SEEN_MS = 20_000;
/** Everyone linked with everyone: 1,000 nodes would be a million links. */
const ALL_SIZES = [10, 30, 100, 300] as const;
const STRANGERS_SIZES = [10, 100, 1_000] as const;

const LOST = 2;
const USAGE = 3;

/** @returns the exit code */
export function scale(args: readonly string[]): number {
  const options = parse(args);
  if (options === null) return USAGE;
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  let isSound = true;
  for (const [name, measurePart] of Object.entries(PARTS)) {
    if (!options.only.includes(name)) continue;
    const startedAt = performance.now();
    const { text, chart, failures } = measurePart(options.most, (progress) =>
      console.error(`… ${name}: ${progress}`),
    );
    console.log(`${text}\n\ntook ${Math.round((performance.now() - startedAt) / 1_000)} s\n`);
    for (const failure of failures) console.error(failure);
    isSound &&= failures.length === 0;
    if (options.docs) putTables(name, text);
    if (options.docs && chart !== undefined)
      writeFileSync(new URL(`../docs/${chart.file}`, import.meta.url), chart.svg);
  }
  return isSound ? 0 : LOST;
}

function meshes(most: number, tell: ReportProgress): Part {
  const measured = (shape: Trial['shape'], sizes: readonly number[]): readonly Findings[] =>
    sizes
      .filter((nodes) => nodes <= most)
      .map((nodes) => {
        tell(`${nodes} nodes, ${SHAPES[shape]}`);
        return measure(trialOf(shape, nodes));
      });
  const [fixed, alls, strangers] = [
    measured('mesh', SIZES),
    measured('all', ALL_SIZES),
    measured('strangers', STRANGERS_SIZES),
  ];
  return {
    text: renderTables(fixed, alls, strangers),
    chart: { file: 'scale.svg', svg: chartOf(fixed, alls) },
    failures: [...fixed, ...alls, ...strangers].flatMap(({ trial, isEverywhere }) =>
      isEverywhere ? [] : `${trial.nodes} nodes, ${trial.shape}: not every write is everywhere`,
    ),
  };
}

// ── what is printed ────────────────────────────────────────────────────────────────────────────────────────────────

function beatsIn({ idle, links, trial }: Findings): string {
  const isResting = warmUpMs(trial.nodes) > POLICY_DEFAULTS.restAfterMs;
  return `${one(idle.beats)} / ${one(beatsPerSecond(links, isResting))}`;
}

function pollsIn({ idle, links, strangers, trial }: Findings): string {
  const seen = trial.idleMs < POLL_SEEN_MS ? '–' : one(idle.polls);
  return `${seen} / ${one(pollsPerSecond(links, strangers))}`;
}

function trialOf(shape: Trial['shape'], nodes: number): Trial {
  return {
    shape,
    nodes,
    degree: DEGREE,
    seed: SEED,
    warmUpMs: warmUpMs(nodes),
    idleMs: idleMs(nodes),
    busyMs: BUSY_MS,
    writes: WRITES,
  };
}

function renderTables(
  meshes: readonly Findings[],
  alls: readonly Findings[],
  strangers: readonly Findings[],
): string {
  return [
    `One write of ${WRITES}, in a mesh in which everyone knows ${DEGREE} others (measured / on paper):`,
    '',
    table(
      ['nodes', 'rounds', 'last node after', 'messages', 'messages per node', 'bytes', 'bytes per node'],
      meshes.map((found) => [
        whole(found.trial.nodes),
        `${one(found.rounds.mean)}, at most ${found.rounds.most} / ≥ ${leastRounds(found.trial.nodes, found.links)}`,
        `${one(found.lastMs)} ms`,
        `${whole(found.write.batches)} / ${whole(copiesOfBatch(found.trial.nodes, found.links))}`,
        one(found.write.batches / found.trial.nodes),
        whole(found.write.bytes),
        whole(found.write.bytes / found.trial.nodes),
      ]),
    ),
    '',
    'Nothing to do, per node and second (measured / on paper):',
    '',
    table(
      ['who knows whom', 'nodes', 'links', 'known over HTTP only', 'heartbeats', 'polls', 'bytes'],
      [...meshes, ...strangers, ...alls].map((found) => [
        SHAPES[found.trial.shape],
        whole(found.trial.nodes),
        one(found.links),
        one(found.strangers),
        beatsIn(found),
        pollsIn(found),
        whole(found.idle.bytes),
      ]),
    ),
    '',
    'One write with `w=majority` (what it takes, and what a majority of all is):',
    '',
    table(
      ['who knows whom', 'nodes', 'acks it takes', 'a majority'],
      [...meshes, ...alls].map(({ trial, majorityAcks }) => [
        SHAPES[trial.shape],
        whole(trial.nodes),
        whole(majorityAcks),
        whole(Math.floor(trial.nodes / 2) + 1),
      ]),
    ),
  ].join('\n');
}

const SHAPES: Readonly<Record<Trial['shape'], string>> = {
  mesh: `${DEGREE} others`,
  strangers: `${DEGREE} others, ${DEGREE} more over HTTP`,
  all: 'everyone',
};

function chartOf(meshes: readonly Findings[], alls: readonly Findings[]): string {
  const line = (
    name: string,
    of: readonly Findings[],
    y: (found: Findings) => number,
    isPaper = false,
  ): Line => ({ name, isPaper, points: of.map((found) => ({ x: found.trial.nodes, y: y(found) })) });
  return renderChart({
    title: 'What a lattice costs as it grows',
    description:
      'Over the number of nodes, both axes logarithmic: rounds grow slowly, messages per node and write and ' +
      'heartbeats are flat, in a mesh and where all are linked.',
    xName: 'nodes',
    yName: 'measured (dots) and on paper (dashes)',
    lines: [
      line('rounds of a write', meshes, ({ rounds }) => rounds.mean),
      line('', meshes, ({ trial, links }) => leastRounds(trial.nodes, links), true),
      line('messages per node, write', meshes, ({ write, trial }) => write.batches / trial.nodes),
      line('heartbeats/s, mesh', meshes, ({ idle }) => idle.beats),
      line('heartbeats/s, all linked', alls, ({ idle }) => idle.beats),
    ],
  });
}

/** Replaces the text between the two marks of this part in docs/SCALE.md. */
function putTables(part: string, tables: string): void {
  const start = `<!-- measured: npm run sim -- scale --only ${part} --docs -->`;
  const end = '<!-- end of what was measured -->';
  const file = new URL('../docs/SCALE.md', import.meta.url);
  const text = readFileSync(file, 'utf8');
  const from = text.indexOf(start);
  const to = text.indexOf(end, from);
  if (from < 0 || to < from) throw new Error(`docs/SCALE.md lacks the markers ${start} and ${end}`);
  writeFileSync(file, `${text.slice(0, from + start.length)}\n\n${tables}\n\n${text.slice(to)}`);
}

// ── arguments ──────────────────────────────────────────────────────────────────────────────────────────────────────

interface Options {
  readonly only: readonly string[];
  readonly most: number;
  readonly docs: boolean;
  readonly help: boolean;
}

function parse(args: readonly string[]): Options | null {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        only: { type: 'string', default: Object.keys(PARTS).join() },
        most: { type: 'string', default: String(SIZES.at(-1)) },
        docs: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    });
    const most = /^\d{1,6}$/.test(values.most) ? Number(values.most) : 0;
    if (most < SIZES[0]) throw new RangeError(`--most is ${SIZES[0]} or more`);
    const only = values.only.split(',');
    if (only.some((name) => !Object.hasOwn(PARTS, name)))
      throw new RangeError(`--only takes ${Object.keys(PARTS).join(', ')}`);
    return { only, most, docs: values.docs, help: values.help };
  } catch (error) {
    console.error(`sim scale: ${error instanceof Error ? error.message : String(error)}`);
    return null;
  }
}
