/** `sweep` on ./django, with nothing but the shop's own pytest tests. Each whole sweep takes about an hour. */
import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import path from 'node:path';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { findLocalBaseImage } from '../../chaos/backends/docker/image.ts';
import { installCondaPackages } from '../../chaos/test/support/conda.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { docker } from '../../chaos/test/support/docker.ts';
import { lab, ROOT } from '../../chaos/test/targets/lab.ts';

const PYTHON_PACKAGES =
  'python django celery psycopg gunicorn requests pytest aiosmtpd redis-py=6 redis-server';
const LIMIT_MS = 10_800_000;
const FINDINGS = {
  M1: /^Accepted without a record: POST \/orders makes payments accept .* \[api → db: /m,
  M2: /^Duplicate call: POST \/orders makes payments accept .* \[api → payments: POST \/v1\/charges\]/m,
  M3: /^Dropped work: POST \/orders commits, but api .* \[(api → (broker|db): |broker\])/m,
  M4: /^Duplicate mail: POST \/orders .* \[worker → db: /m,
  M5: /^Duplicate row: POST \/orders makes db accept "INSERT INTO shop_shipment" .* \[worker → /m,
  M6: /^Race: POST \/orders makes payments accept .* \[test → api: POST \/orders \{card, coupon/m,
  M7: /^No timeout: api keeps waiting for payments /m,
  M8: /^No timeout: worker keeps waiting for mail /m,
};

const shop = newDirectory();
let python = '';

beforeAll(async () => {
  const environment = installCondaPackages(PYTHON_PACKAGES.split(' '));
  python = path.join(environment, 'bin/python');
  cpSync(path.join(ROOT, 'test/sweep/django'), shop, { recursive: true });
  execFileSync('sh', ['-e', 'make-certs.sh'], { cwd: shop, stdio: 'pipe' });

  const baseImage = await findLocalBaseImage(await connectEngine());
  const baseArguments = baseImage === null ? [] : ['--build-arg', `BASE=${baseImage}`];
  const build = ['build', '--network', 'host', '--build-context', `conda=${environment}`, ...baseArguments];
  for (const name of ['postgres', 'python', 'rabbitmq'])
    await docker([...build, '--target', name, '--tag', `django-shop-${name}`, shop], { timeout: 600_000 });
}, 1_800_000);

function sweep(exitCode: number, composeFiles: readonly string[], env = {}): Promise<string> {
  const out = newDirectory();
  const files = composeFiles.map((file) => path.join(shop, file));
  const command = ['--command', `${python} -m pytest -q tests`];
  return lab(exitCode, ['sweep', ...files, ...command, '--out', out, '--repeats', '2'], env, LIMIT_MS);
}

it.each([
  ['Redis', ['compose.yml']],
  ['RabbitMQ', ['compose.yml', 'compose.rabbitmq.yml']],
])(
  'finds the mistakes of the shop with %s',
  async (_broker, composeFiles) => {
    const output = await sweep(1, composeFiles);

    expect(Object.entries(FINDINGS).filter(([, finding]) => !finding.test(output))).toEqual([]);
  },
  LIMIT_MS,
);

it(
  'passes the twin',
  async () => {
    expect(await sweep(0, ['compose.yml'], { SOUND: '1' })).toContain('verdict: PASS');
  },
  LIMIT_MS,
);
