/**
 * The lab works on the container engines that people have. Each `describe` starts a new engine (support/engines), and
 * uses it as its user would. `-t podman` selects one. It needs root, and the programs that .ci/needs.sh names.
 */
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import path from 'node:path';
import type { Diagnosis } from '../../chaos/cli/fault-trials.ts';
import { BUILT_IN_FAULTS } from '../../chaos/faults/index.ts';
import { installCondaPackages } from '../../chaos/test/support/conda.ts';
import { newClone, ROOT } from '../support/new-machine.ts';
import { COMMAND_MS_MAX, Terminal } from '../support/terminal.ts';

interface Environment {
  /** The name of a file in support/engines. */
  readonly kind: string;
  /** How `doctor` must say that it reaches the services. */
  readonly connection: string;
  /** The kinds of fault that cannot work there. All others must. */
  readonly unsupported: readonly string[];
}

const DISK_FAULTS = ['disk-full', 'power-loss'];
const ENVIRONMENTS: readonly Environment[] = [
  { kind: 'virtual-machine', connection: 'through tunnels', unsupported: [] },
  { kind: 'rootless', connection: 'through published ports', unsupported: DISK_FAULTS },
  { kind: 'podman', connection: 'through published ports', unsupported: DISK_FAULTS },
  { kind: 'container', connection: 'through tunnels', unsupported: [] },
];
const PODMAN_PACKAGES = ['podman=5.8.2', 'crun=1.27', 'netavark=1.17.2', 'aardvark-dns=1.16.0'];

const CHAOS = 'as-user npm run --silent chaos --';
const SWEEP = `${CHAOS} sweep --target chaos/examples/shop/target-double.yml --only message --fail-fast --repeats 2`;
/** The builder of images creates no container, network or volume. */
const LIST_RESOURCES = `docker ps --all --format '{{.Names}}'; docker volume ls --quiet
docker network ls --format '{{.Name}}' | sort`;
/** A write is acknowledged before the other nodes have it. */
const READ_UNTIL_FOUND = `timeout 60 sh -c \\
  'until as-user docker compose exec --index 2 node aethel get hello; do sleep 0.2; done'`;

describe.each(ENVIRONMENTS)('$kind', ({ kind, connection, unsupported }) => {
  const machine = useMachine(kind);

  it(
    'passes doctor, which injects every fault that can work there',
    async () => {
      const checks = await runDoctor(machine.terminal);

      expect(checks.get('connection')?.detail).toContain(connection);
      expectOnlyUnsupported(checks, unsupported);
    },
    COMMAND_MS_MAX,
  );

  it(
    'passes the quick gate on containers',
    async () => {
      const output = await machine.terminal.run('as-user npm run chaos');

      expect(output).toMatch(/4 of 4 scenarios passed on 5 containers/);
      expect(output).toMatch(/^verdict: PASS/m);
    },
    COMMAND_MS_MAX,
  );

  it(
    "finds the shop's duplicate order in a sweep",
    async () => {
      const output = await machine.terminal.run(`${SWEEP} || echo "exit code $?"`);

      expect(output).toMatch(
        /^Duplicate item: .*\[api → db: INSERT INTO orders\]\.\n {2}Reproduced in 2 of 2 runs/m,
      );
      expect(output).not.toMatch(/\d+ unsupported/);
      expect(output).toMatch(/^exit code 1$/m);
    },
    COMMAND_MS_MAX,
  );

  it('has left nothing behind, and has used no other engine', async () => {
    expect(await machine.terminal.run(LIST_RESOURCES)).toBe(machine.resourcesAtStart);
    expect(await machine.terminal.run('find /run -maxdepth 1 -name wrong-engine-used')).toBe('');
  });

  // first-start.system.ts does the same on Docker.
  if (kind === 'podman')
    it(
      'starts five nodes with Compose, and one reads what another wrote',
      async () => {
        // `podman compose` sets this variable too. Without it, Compose would pull BuildKit from a registry.
        await machine.terminal.start(
          'DOCKER_BUILDKIT=0 as-user docker compose up --scale node=5',
          (log) => new Set(log.match(/node-\d(?=.*LATTICE READY)/g)).size === 5,
        );
        await machine.terminal.run('as-user docker compose exec node aethel put hello world');

        expect(await machine.terminal.run(READ_UNTIL_FOUND)).toContain('world');
        const address = await machine.terminal.run('as-user docker compose port --index 5 node 8000');
        expect(address).toMatch(/^127\.0\.0\.1:\d+$/m);
      },
      COMMAND_MS_MAX,
    );
});

describe('an engine without control groups', () => {
  const machine = useMachine('rootless', { NO_CGROUP: '1' });

  it('cannot freeze or crash a container, and doctor says why', async () => {
    const checks = await runDoctor(machine.terminal);

    expectOnlyUnsupported(checks, ['crash', 'freeze', ...DISK_FAULTS, 'syscall', 'backup', 'restore']);
    expect(checks.get('freeze')?.detail).toMatch(
      /cannot pause a container.*enable cgroups for the Docker engine/,
    );
    expect(checks.get('crash')?.detail).toMatch(
      /no control group of their own.*enable cgroups for the Docker engine/,
    );
  });
});

describe('a kernel that lacks parts of nftables', () => {
  const machine = useMachine('native');

  /** Stands in for that kernel: an image whose `nft` refuses each rule that matches, with the words of the real one. */
  async function useKernelWithout(pattern: string): Promise<void> {
    const nft = `#!/bin/bash
rules=$([ "$1 $2" != '-f -' ] || cat)
if part=$(grep -oE -m 1 '${pattern}' <<<"$rules $*"); then
  printf '/dev/stdin:1:1: Error: Could not process rule: No such file or directory\\n%s\\n%s\\n' "$part" "\${part//?/^}"
  exit 1
fi
exec /usr/sbin/nft "$@" <<<"$rules"`;
    await machine.terminal.run(`mkdir -p ~/kernel
docker build --tag kernel:whole --file chaos/backends/docker/faults.Dockerfile ~/kernel
echo ${Buffer.from(nft).toString('base64')} | base64 --decode >~/kernel/nft; chmod +x ~/kernel/nft
printf 'FROM kernel:whole\\nCOPY nft /usr/local/sbin/\\n' | docker build --tag kernel:small --file - ~/kernel
export AETHEL_FAULTS_IMAGE=kernel:small`);
  }

  it("loses packets without numgen and sockets, as Docker Desktop's kernel must", async () => {
    await useKernelWithout('numgen|socket transparent');

    expectOnlyUnsupported(await runDoctor(machine.terminal), []);
  });

  it('reports a scenario as unsupported, with the rule that the kernel refuses', async () => {
    await useKernelWithout('redirect to');
    const run = `${CHAOS} run far-sites --cluster containers || echo "exit code $?"`;

    const output = await machine.terminal.run(run);

    expect(output).toMatch(/the kernel rejects "redirect to" in nftables.*nft_redir/);
    expect(output).toMatch(/^verdict: UNSUPPORTED/m);
    expect(output).toMatch(/^exit code 2$/m);
  });
});

/** Gives the tests of a `describe` a new engine, and a terminal in a new clone with its packages. */
function useMachine(kind: string, variables: NodeJS.ProcessEnv = {}) {
  const machine = { terminal: undefined as unknown as Terminal, resourcesAtStart: '' };
  let home: string;

  beforeAll(async () => {
    const { cwd, env, ...clone } = newClone('aethel-lattice');
    home = clone.home;
    // A copy is much faster than `npm ci`, which node-versions.system.ts tests.
    execFileSync('cp', ['--archive', '--reflink=auto', path.join(ROOT, 'node_modules'), cwd]);
    // Podman's user cannot enter the home of root.
    const PODMAN_PREFIX = kind === 'podman' ? installCondaPackages(PODMAN_PACKAGES, '/var/cache') : '';
    const PATH = `${path.dirname(process.execPath)}:${env.PATH}`;

    const options = { cwd, env: { ...env, ...variables, PATH, PODMAN_PREFIX, ENGINE_KIND: kind } };
    machine.terminal = new Terminal(path.join(ROOT, 'test/support/new-engine.sh'), options);
    machine.resourcesAtStart = await machine.terminal.run(LIST_RESOURCES);
  });

  afterAll(async () => {
    await machine.terminal.close();
    rmSync(home, { recursive: true, force: true });
  });

  return machine;
}

/** @returns the lines of `doctor` by their subject. @throws if its exit code is not 0 */
async function runDoctor(terminal: Terminal): Promise<ReadonlyMap<string, Diagnosis>> {
  const output = await terminal.run(`${CHAOS} doctor --json`);
  const json = output.split('\n').find((line) => line.startsWith('{')) ?? '';
  const { checks } = JSON.parse(json) as { readonly checks: readonly Diagnosis[] };
  return new Map(checks.map((check) => [check.what, check]));
}

function expectOnlyUnsupported(checks: ReadonlyMap<string, Diagnosis>, unsupported: readonly string[]): void {
  // The doctor tries an example of each kind, so it skips the kinds that have no examples.
  const triedFaults = BUILT_IN_FAULTS.filter((kind) => kind.createExamples !== undefined);
  const actual = triedFaults.map(({ name }) => [name, checks.get(name)?.detail]);
  const expected = triedFaults.map(({ name }) => [
    name,
    unsupported.includes(name) ? expect.stringMatching(/^unsupported: .+; .+/) : 'supported',
  ]);
  expect(actual).toEqual(expected);
}
