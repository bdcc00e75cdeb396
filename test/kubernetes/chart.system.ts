/** Helm and real API servers judge the chart. They come from conda-forge, so without micromamba nothing is tested. */
import { readFileSync, writeFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startApiServer, type ApiServer } from './api-server.ts';
import { CHART, helm, MANIFESTS } from './chart.ts';
import { Daemons } from './daemons.ts';
import { VERSIONS } from './tools.ts';
import { checkProgram, needs } from '../../chaos/test/support/requirements.ts';

const HEADER =
  '# Rendered from chart/ by `UPDATE=1 npm run test:system -- test/kubernetes/chart -t manifests`.';
const EVERY_OPTION = `--values=${import.meta.dirname}/every-option.yaml`;
const VALUES = [
  ['the defaults', []],
  ['every option', [EVERY_OPTION]],
] as const;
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
type Manifest = z.infer<typeof Manifest>;

const StatefulSet = z.object({
  spec: z.object({
    template: z.object({
      metadata: z.looseObject({}),
      spec: z.looseObject({ volumes: z.array(z.unknown()) }),
    }),
  }),
});

const describeWithTools = needs(checkProgram('micromamba')).describe;

describeWithTools('the chart', () => {
  it.each(VALUES)('passes helm lint with %s', async (_, values) => {
    expect(await helm('lint', '--strict', CHART, ...values)).toContain(' 0 chart(s) failed');
  });

  it.each(WRONG_VALUES)('refuses %s', async (wrong) => {
    await expect(render(`--set=${wrong}`)).rejects.toThrow(/schema/);
  });

  it('renders the plain manifests (UPDATE=1 writes them)', async () => {
    // Helm's versions differ in the blank lines that they leave.
    const rendered = `${HEADER}\n${(await render()).replaceAll(/\n+/g, '\n')}\n`;
    if (process.env['UPDATE'] === '1') writeFileSync(MANIFESTS, rendered);
    expect(readFileSync(MANIFESTS, 'utf8')).toBe(rendered);
  });

  it('keeps the digits of a large number in settings', async () => {
    expect(await render(EVERY_OPTION)).toContain('value: "864000000"');
  });
});

describeWithTools.each(VERSIONS)('kube-apiserver %s', (version) => {
  const daemons = new Daemons(newDirectory());
  const forVersion = `--kube-version=${version}`;
  let server: ApiServer;
  const submit = (objects: readonly object[]): Promise<string> =>
    server.kubectl(['create', '--dry-run=server', '--validate=strict'], objects);

  beforeAll(async () => {
    server = await startApiServer(daemons, version);
  });
  afterAll(() => daemons.end());

  it.each(VALUES)('accepts the objects with %s, and admits their pod as restricted', async (_, values) => {
    // Only the Prometheus operator brings the definition of that kind.
    const objects = manifestsIn(await render(forVersion, ...values)).filter(
      ({ kind }) => kind !== 'ServiceMonitor',
    );
    // Pod Security never refuses a StatefulSet, only its pods.
    expect(await submit([...objects, podOf(objects)])).toContain('pod/aethel-0 created');
  });

  it('refuses a misspelt field', async () => {
    const yaml = (await render(forVersion)).replace('readOnlyRootFilesystem', 'readonlyRootFilesystem');
    await expect(submit(manifestsIn(yaml))).rejects.toThrow(/unknown field/);
  });

  it('refuses a pod that keeps its capabilities', async () => {
    const yaml = (await render(forVersion)).replace('drop: [ALL]', 'drop: []');
    await expect(submit([podOf(manifestsIn(yaml))])).rejects.toThrow(
      /forbidden: violates PodSecurity "restricted/,
    );
  });
});

function render(...args: readonly string[]): Promise<string> {
  return helm('template', 'aethel', CHART, ...args);
}

function manifestsIn(yaml: string): readonly Manifest[] {
  return parseAllDocuments(yaml).map((document) => Manifest.parse(document.toJS()));
}

/** The first pod, as the StatefulSet's controller makes it. */
function podOf(objects: readonly Manifest[]): object {
  const { metadata, spec } = StatefulSet.parse(objects.find(({ kind }) => kind === 'StatefulSet')).spec
    .template;
  const state = { name: 'state', persistentVolumeClaim: { claimName: 'state-aethel-0' } };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, name: 'aethel-0' },
    spec: { ...spec, volumes: [state, ...spec.volumes] },
  };
}
