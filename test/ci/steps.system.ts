/**
 * The shell steps of action.yml and gitlab.yml run on a small project, each in a new container. They install the lab
 * from the last commit, with Node 20 and npm 10, and upload nothing. Needs Docker, npm's registry and Debian's.
 */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';
import { REPOSITORY, withRunner, type Runner } from './runner.ts';

/** The whole gate, which holds, and one scenario that must fail. */
const CASES = [
  {
    inputs: { target: 'target.yml', scenario: '', seed: '', 'allow-skip': 'a b' },
    code: 0,
    verdict: 'pass',
  },
  {
    inputs: { target: 'target.yml', scenario: 'all.yml', seed: '7', 'allow-skip': '' },
    code: 1,
    verdict: 'fail',
  },
] as const;

const Step = z.object({ run: z.string(), env: z.record(z.string(), z.string()) });
const Action = z.object({ runs: z.object({ steps: z.tuple([Step, z.object({ uses: z.string() })]) }) });
const Template = z.object({
  '.aethel-chaos': z.object({
    before_script: z.array(z.string()),
    script: z.array(z.string()),
    artifacts: z.object({ reports: z.object({ junit: z.string() }) }),
  }),
});

const BUDGET_MS = 1_800_000;

it.each([
  ['action.yml', github],
  ['gitlab.yml', gitlab],
])(
  '%s gives the exit code and the report of a pass and of a failure',
  (_, job) => withRunner(job),
  BUDGET_MS,
);

async function github(runner: Runner): Promise<void> {
  const [lab] = Action.parse(yamlAt('action.yml')).runs.steps;
  const action = '/action';
  const output = '/tmp/output';
  // A hosted runner has fetched the action, and has the docker command.
  await runner.must(`git clone --quiet --shared ${REPOSITORY} ${action}; cd ${action}
    git checkout --quiet ${runner.commit}; scripts/bootstrap/docker-engine.sh`);
  for (const { inputs, code, verdict } of CASES) {
    const known = Object.fromEntries(
      Object.entries(inputs).map(([name, value]) => [`inputs.${name}`, value]),
    );
    const env = Object.fromEntries(
      Object.entries(lab.env).map(([name, text]) => [name, filled(text, known)]),
    );
    const context = { GITHUB_ACTION_PATH: action, GITHUB_OUTPUT: output, RUNNER_TEMP: '/tmp' };
    expect(await runner.unlessEnds(code, lab.run, { ...env, ...context })).toBeNull();
    const check = `source ${output}; rm ${output}; test $verdict = ${verdict}
      ${junitShows(verdict, '$report/junit.xml')}`;
    expect(await runner.unlessEnds(0, check)).toBeNull();
  }
}

async function gitlab(runner: Runner): Promise<void> {
  const job = Template.parse(yamlAt('gitlab.yml'))['.aethel-chaos'];
  // GitLab runs both lists in one shell. Here the lab is fetched once for both cases, so its variables are saved.
  await runner.must([...job.before_script, 'declare -p lab >/tmp/variables'].join('\n'), {
    AETHEL_LAB_REPOSITORY: `file://${REPOSITORY}`,
    AETHEL_LAB_COMMIT: runner.commit,
  });
  for (const { inputs, code, verdict } of CASES) {
    const env = Object.fromEntries(
      Object.entries(inputs).map(([name, value]) => [
        `AETHEL_LAB_${name.toUpperCase().replace('-', '_')}`,
        value,
      ]),
    );
    const script = ['source /tmp/variables', ...job.script].join('\n');
    expect(await runner.unlessEnds(code, script, env)).toBeNull();
    const check = junitShows(verdict, job.artifacts.reports.junit);
    expect(await runner.unlessEnds(0, check)).toBeNull();
  }
}

function yamlAt(name: string): unknown {
  return parse(readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8'));
}

/** Replaces GitHub's expressions. Throws on one that is not known. */
function filled(text: string, known: Readonly<Record<string, string>>): string {
  return text.replaceAll(/\$\{\{ (.*?) \}\}/g, (_, name: string) =>
    z.string(`unknown: ${name}`).parse(known[name]),
  );
}

/** @returns a shell command that succeeds if the file has test cases, and failures exactly with this verdict */
function junitShows(verdict: 'pass' | 'fail', file: string): string {
  return `grep -q '<testcase' ${file}; test $(grep -c '<failure' ${file}) ${verdict === 'fail' ? '-gt' : '-eq'} 0`;
}
