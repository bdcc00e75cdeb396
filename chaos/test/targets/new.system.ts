/** `new` on a running copy of ./office, and what the lab says at once about projects that cannot work. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parse } from 'yaml';
import { connectEngine, listRunResources } from '../../backends/docker/engine.ts';
import { FAULTS_IMAGE } from '../../backends/docker/image.ts';
import { scaffold } from '../../compose/scaffold.ts';
import { newDirectory } from '../support/directory.ts';
import { lab, ROOT } from './lab.ts';

const OFFICE = path.join(ROOT, 'chaos/test/targets/office');
const LISTEN = '$$s = IO::Socket::INET->new(LocalPort => 80, Listen => 9); close $$c while $$c = $$s->accept';
const WEB = { image: FAULTS_IMAGE, init: true, command: ['perl', '-MIO::Socket::INET', '-e', LISTEN] };

it('drafts what it sees, and the draft passes', async () => {
  const out = newDirectory();
  const choices = ['--profile', 'cache', '--env-file', path.join(OFFICE, 'page.env'), '--out', out];
  expect(await lab(0, ['new', OFFICE, ...choices])).toContain(
    'warm exited with code 0, so it is treated as a one-off job',
  );
  const [target, first] = ['target.yml', 'first.yml'].map((name) =>
    parse(readFileSync(path.join(out, name), 'utf8')),
  );
  expect(target).toMatchObject({ profiles: ['cache'], steady: { http: 'GET /healthz', tls: 'insecure' } });
  expect(target.services).toEqual({
    web: { replicas: 1, ports: { client: 8080 } },
    store: { replicas: 1, ports: { 'port-8000': 8000, 'udp-7946': '7946/udp' } },
  });
  expect(first.steps.at(-1)).toMatchObject({ isolate: 'web' });
  expect(await lab(0, ['run', '--target', path.join(out, 'target.yml')])).toContain('verdict: PASS');
});

it('leaves nothing when it is interrupted', async () => {
  const interruption = new AbortController();
  const engine = await connectEngine();
  const reportProgress = (line: string): void => {
    if (line.startsWith('detecting the protocol')) {
      interruption.abort(new Error('stop'));
    }
  };
  await expect(
    scaffold([OFFICE], newDirectory(), { signal: interruption.signal, reportProgress }),
  ).rejects.toThrow('stop');
  expect((await listRunResources(engine, null)).filter(({ harness }) => harness === process.pid)).toEqual([]);
});

it('says at once that a listed service is a job', async () => {
  const services = { web: WEB, seed: { image: FAULTS_IMAGE, command: ['true'] } };
  const target = written({ services }, { services: { web: { ports: { tcp: 80 } }, seed: {} } });
  expect(await lab(2, ['run', '--target', target])).toContain(
    'seed exited with code 0 before any fault was injected, so it seems to be a one-off job',
  );
});

it('gives up at the start limit on a published port where nobody listens', async () => {
  const target = written(
    { services: { web: { ...WEB, command: ['sleep', 'infinity'] } } },
    {
      services: { web: { ports: { tcp: 80 }, ready: { connect: true } } },
      'start-limit': '2s',
    },
  );
  expect(await lab(2, ['run', '--target', target])).toContain(
    'not ready after 2 s: web: nothing is listening',
  );
});

it('names a subnet that another network has', async () => {
  const { dockerode } = (await connectEngine()).container;
  const subnet = '10.213.57.0/24';
  const network = await dockerode.createNetwork({
    Name: `live-${process.pid}`,
    IPAM: { Driver: 'default', Config: [{ Subnet: subnet }] },
  });
  try {
    const target = written(
      { services: { web: WEB }, networks: { default: { ipam: { config: [{ subnet }] } } } },
      {},
    );
    await expect(lab(0, ['run', '--target', target])).rejects.toThrow(
      /code 3.*compose.json:1: the subnet .* overlaps .* live-/s,
    );
  } finally {
    await network.remove();
  }
});

/** @returns the file of the target */
function written(project: object, fields: object): string {
  const directory = newDirectory();
  const target = {
    name: 'small',
    compose: ['compose.json'],
    services: { web: { ports: { tcp: 80 } } },
    clients: { port: 'tcp' },
    steady: { connect: true },
    gate: [{ scenario: 'first.json' }],
    ...fields,
  };
  const first = { name: 'first', steps: [{ kill: 'web', for: '1s' }] };
  for (const [name, content] of Object.entries({ compose: project, target, first }))
    writeFileSync(path.join(directory, `${name}.json`), JSON.stringify(content));
  return path.join(directory, 'target.json');
}
