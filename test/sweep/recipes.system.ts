/**
 * The recipes of docs/how-to/ci.md on the shop, with the lab from its tarball. None of the workloads looks for
 * duplicates, so the lab must find them in the traffic.
 */
import manifest from '../../package.json' with { type: 'json' };
import { useShop } from '../package/shop.ts';

const COMMANDS = {
  script: 'node recipes/order.js',
  jest: 'npx jest --testRegex orders.jest',
  playwright: 'npx playwright test --config recipes',
};
const DUPLICATE = /^Duplicate row: .* \[api → db: INSERT INTO orders\]\.\n {2}Reproduced in 2 of 2 runs/m;
const LIMIT_MS = 1_800_000;

const project = useShop();

beforeAll(() =>
  project.succeeds(`npm install --no-audit @playwright/test@${manifest.devDependencies['playwright-core']}`),
);

it.each(Object.entries(COMMANDS))(
  'finds the duplicate with the workload %s',
  async (name, command) => {
    const sweep = `aethel-chaos sweep --command '${command}' --out ${name} --only message --fail-fast --repeats 2`;

    const { code, stdout } = await project.start(sweep, { BUG: 'double', CHROMIUM: '/usr/bin/chromium' })
      .ended;

    expect(stdout).toMatch(DUPLICATE);
    expect(code).toBe(1);
  },
  LIMIT_MS,
);

it(
  'reports no duplicate for the twin',
  async () => {
    const { stdout } = await project.succeeds(
      `aethel-chaos sweep --command '${COMMANDS.script}' --only message`,
    );

    expect(stdout).toMatch(/^api → db: INSERT INTO orders +✓/m);
    expect(stdout).not.toMatch(/Duplicate|Warning/);
  },
  LIMIT_MS,
);
