/** The first `docker compose up` works on a new engine. `-t current` selects one version of Compose. */
import { globSync } from 'node:fs';
import { openNewMachine, ROOT } from '../support/new-machine.ts';
import type { Terminal } from '../support/terminal.ts';

/** A write is acknowledged before the other nodes have it. */
const GET = `timeout 60 sh -c 'until docker compose exec --index 2 node aethel get hello; do sleep 0.2; done'`;
const OVERLAYS = globSync('compose/*.yml').filter((file) => !file.includes('stack'));
/** `observability-tls.yml` builds on other overlays. */
const ALONE = OVERLAYS.filter((file) => !file.endsWith('-tls.yml'));
const PROJECTS = [
  ...[[], ...ALONE.map((file) => [file]), OVERLAYS].map((some) => ['docker-compose.yml', ...some]),
  ...globSync('{chaos/examples,chaos/test/targets}/*/compose.yml').map((file) => [file]),
].map((files) => `-f ${files.join(' -f ')}`);

interface Service {
  readonly image?: string;
  readonly build?: object;
  readonly pull_policy?: string;
}

describe.each(['current', 'oldest', 'installed'] as const)('the %s Compose', (version) => {
  let terminal: Terminal;
  beforeAll(() => {
    terminal = openNewMachine(version);
  });
  afterAll(() => terminal.close());

  it('starts five nodes, and one reads what another wrote', async () => {
    expect(await terminal.run('docker info')).toContain('io.containerd.snapshotter');
    expect(await terminal.run(`docker images --quiet 'aethel/*'`)).toBe('');
    const output = await terminal.start(
      'docker compose up --scale node=5',
      (log) => new Set(log.match(/node-\d(?=.*LATTICE READY)/g)).size === 5,
    );
    expect(output).not.toContain('Pulling');
    await terminal.run('docker compose exec node aethel status');
    await terminal.run('docker compose exec node aethel put hello world');
    expect(await terminal.run(GET)).toContain('world');
  });

  it('gives all services the next build, and keeps the data', async () => {
    await terminal.run('echo LABEL build=second >>Dockerfile; docker compose up -d --build --scale node=5');
    expect(await terminal.run(`docker ps --all --format '{{.Label "build"}}'`)).toBe('second\n'.repeat(6));
    expect(await terminal.run(GET)).toContain('world');
  });

  it('passes `chaos doctor` before any image of the lab is there', async () => {
    const output = await terminal.run(`'${process.execPath}' '${ROOT}gate/main.ts' doctor`);
    expect(output).toMatch(/^ *yes +partition +supported$/m);
  });

  it.each(PROJECTS)('builds each image once, and pulls none of them: %s', async (files) => {
    await terminal.run(`AETHEL_OPERATOR_KEY=any docker compose ${files} config --format json >~/config.json`);
    const config = await terminal.run('cat ~/config.json');
    const services = Object.values((JSON.parse(config) as { services: Record<string, Service> }).services);
    const built = services.flatMap(({ image, build }) => (build === undefined ? [] : (image ?? [])));
    expect(built).toEqual([...new Set(built)]);
    const pulled = services.filter(({ pull_policy: policy }) => policy !== 'never' && policy !== 'build');
    expect(pulled.filter(({ image = '' }) => built.includes(image))).toEqual([]);
  });
});
