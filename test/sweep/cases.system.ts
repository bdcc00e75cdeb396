/**
 * `sweep` on the small applications in ./cases, each of which imitates a public bug report and has a sound twin. The
 * sweep gets no hint, and confirms a finding in two runs. All of it takes about an hour and a half.
 */
import path from 'node:path';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { findLocalBaseImage } from '../../chaos/backends/docker/image.ts';
import { docker } from '../../chaos/test/support/docker.ts';
import { lab, ROOT, scratch } from '../../chaos/test/targets/lab.ts';

const SWEEP = ['sweep', '--target', 'test/sweep/cases/target.yml', '--out', path.join(scratch, 'resilience')];

/** A whole sweep on two cores can take more than the usual ten minutes, above all if its server starts slowly. */
const SWEEP_LIMIT_MS = 1_800_000;

/** The finding of each case. */
const FINDINGS = {
  S01: /^No recovery: .* when the service .*\[server\]\.\n.*\n.*NOSCRIPT/m,
  S02: /^(Hanging call|No recovery): .* when the connection closes after the response \[.*SELECT now\(\)/m,
  S05: /^(Hanging call|No recovery): .* when every connection is closed without a response, for 45 s/m,
  S06: /^Hanging call: .* when the open connections go silent for ever/m,
  S07: /^No recovery: .* when a .* the start \[app (starts before server|→ server: SHOW)\]/m,
  S09: /^Lost item: .* the response (is )?(503|429) \[app → server: POST \/events\/\*\]/m,
  S10: /^No recovery: .* when the server cancels the statement \[app → server: SELECT FROM stock\]/m,
  S11: /^No recovery: .* when the server stays read-only on the open connections/m,
  S13: /^No recovery: .* when the service is down for 45 s \[server\]/m,
  S14: /^No recovery: calls of s14.use keep failing when .*server/m,
  S16: /^Lost item: .* when (the response is lost \[app → server: SPOP|the service is killed \[app\])/m,
  S17: /^Crash: app exits when .* \[app: write \/data\/settings\]/m,
  S18: /^No recovery: calls of s18.use keep failing when the open connections are closed \[app → server\]/m,
  S20: /^Crash: app exits when .* \[(app → server: GET \/(prices|rates)\/\*|server)\]/m,
  S21: /^Duplicate item: .* when the response takes 10 s, unless the caller gives up first \[app → server/m,
  S22: /^No recovery: .* when .* \[app → server: (EXPIRE|INCR)\]/m,
  S23: /^Stalled processing: .* when the open connections are closed \[app → server\]/m,
  S24: /^(No timeout: .* \[app → server: ReceiveMessage\]|Stalled processing: .* go silent for ever)/m,
  S25: /^Dropped call: .* when the service is stopped gracefully \[app\]/m,
  S26: /^Crash: app exits when .*POST \/shipments\/\*\], and then .*POST \/refunds\/\* \(after a fault\)\]/m,
  S27: /^No recovery: .* when .* \[app → server: GET \/settings \(first calls\)\]/m,
  S28: /^Crash: app exits when .* has its system calls traced \[the start of app\]/m,
  S31: /^(Hanging call|No recovery): .* when the request is sent 64 times at once/m,
};

beforeAll(async () => {
  const baseImage = await findLocalBaseImage(await connectEngine());
  const baseArguments = baseImage === null ? [] : ['--build-arg', `BASE=${baseImage}`];
  await docker([
    'build',
    '--network',
    'host',
    ...baseArguments,
    '-t',
    'sweep-cases',
    `${ROOT}test/sweep/cases`,
  ]);
});

it.each(Object.entries(FINDINGS))(
  'finds %s and names its fault',
  async (CASE, finding) => {
    // The library of S01 has a second real bug, which the sweep finds first.
    const options = CASE === 'S01' ? ['--repeats', '2'] : ['--repeats', '2', '--fail-fast'];

    expect(await lab(1, [...SWEEP, ...options], { CASE, BUG: '1' }, SWEEP_LIMIT_MS)).toMatch(finding);
  },
  SWEEP_LIMIT_MS,
);

// Twins that use the same server share a project. The twin of S01 has another real bug, so it is left out.
it.each([
  'S09,S14,S17,S20',
  'S26,S27,S28',
  'S02,S06,S07,S10,S25,S31',
  'S05,S11,S13,S22',
  'S16',
  'S18',
  'S21',
  'S23',
  'S24',
])(
  'passes the twins of %s',
  async (CASE) => {
    expect(await lab(0, SWEEP, { CASE }, SWEEP_LIMIT_MS)).toContain('verdict: PASS');
  },
  SWEEP_LIMIT_MS,
);

describe('with an outside provider, and a workload that checks nothing', () => {
  const sweep = SWEEP.with(2, 'test/sweep/cases/target-outside.yml');

  it.each([
    ['S29', /^Duplicate call: .* makes provider accept "POST \/mails" more than once when /m],
    ['S30', /^Dropped work: POST .* when .* \[app → (provider: POST \/payments|server: UPDATE orders)\]/m],
    ['S32', /^Duplicate call: .* "POST \/payouts" more than once when .*\((first delivery|lost ack)\)\]/m],
  ])(
    'finds %s',
    async (CASE, finding) => {
      expect(await lab(1, [...sweep, '--fail-fast'], { CASE, BUG: '1' }, SWEEP_LIMIT_MS)).toMatch(finding);
    },
    SWEEP_LIMIT_MS,
  );

  it.each(['S29,S30', 'S32'])(
    'passes the twins of %s',
    async (CASE) => {
      expect(await lab(0, sweep, { CASE }, SWEEP_LIMIT_MS)).toContain('verdict: PASS');
    },
    SWEEP_LIMIT_MS,
  );
});
