/** What Helm alone can tell about the chart: its lint, its schema, and whether the plain manifests are current. */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parse, parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { run } from '../secondday/docker.ts';
import type { Tally } from '../support/tally.ts';
import { TOOLS } from './tools.ts';

const fileAt = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
export const CHART = fileAt('../../kubernetes/chart');
export const MANIFESTS = fileAt('../../kubernetes/aethel.yaml');
export const EVERY_OPTION = `--values=${fileAt('every-option.yaml')}`;
const HEADER = '# Rendered from chart/ by `npm run test:kubernetes -- --write`. See docs/how-to/kubernetes.md.\n';

const WRONG_VALUES = [
  'replicas=2',
  'replica=5',
  'api.reads=closed',
  'image.digest=latest',
  'resources.limits.memory=null',
  'settings.AETHEL_CLUSTER_KEY=secret',
  'settings.AETHEL_HTTP_PORT=80',
];

const Manifest = z.looseObject({ kind: z.string() });
export type Manifest = z.infer<typeof Manifest>;

export async function checkChart(tally: Tally): Promise<void> {
  tally.step('the chart');
  tally.claim('helm lint accepts the defaults', await failureOf(helm('lint', '--strict', CHART)));
  tally.claim(
    'helm lint accepts every option',
    await failureOf(helm('lint', '--strict', CHART, EVERY_OPTION)),
  );
  for (const wrong of WRONG_VALUES)
    tally.claim(`the schema refuses ${wrong}`, await unlessRefused(render(`--set=${wrong}`), /schema/));

  const isCurrent = readFileSync(MANIFESTS, 'utf8') === (await plainManifests());
  tally.claim('the plain manifests are what the chart renders', isCurrent ? null : 'add --write');
  const Versions = z.object({ version: z.string(), appVersion: z.string().optional() });
  const [chart, project] = [`${CHART}/Chart.yaml`, fileAt('../../package.json')].map((file) =>
    Versions.parse(parse(readFileSync(file, 'utf8'))),
  );
  const isSame = chart?.version === project?.version && chart?.appVersion === project?.version;
  tally.claim('the chart has the version of package.json', isSame ? null : 'change Chart.yaml');
  const isWhole = (await render(EVERY_OPTION)).includes('value: "864000000"');
  tally.claim('a large number in settings keeps its digits', isWhole ? null : 'it does not');
}

export async function writeManifests(): Promise<void> {
  writeFileSync(MANIFESTS, await plainManifests());
}

/** Helm's versions differ in the blank lines that they leave. */
async function plainManifests(): Promise<string> {
  return `${HEADER}${(await render()).replaceAll(/\n+/g, '\n')}\n`;
}

export function render(...args: readonly string[]): Promise<string> {
  return helm('template', 'aethel', CHART, ...args);
}

export function helm(...args: readonly string[]): Promise<string> {
  return run(TOOLS.helm(), args);
}

export function manifestsIn(yaml: string): readonly Manifest[] {
  return parseAllDocuments(yaml).map((document) => Manifest.parse(document.toJS()));
}

/** @returns null if it succeeds */
export function failureOf(attempt: Promise<unknown>): Promise<string | null> {
  return attempt.then(() => null, String);
}

/** @returns null if it fails for this reason */
export async function unlessRefused(attempt: Promise<unknown>, reason: RegExp): Promise<string | null> {
  const failure = await failureOf(attempt);
  if (failure === null) return 'it was accepted';
  return reason.test(failure) ? null : failure;
}
