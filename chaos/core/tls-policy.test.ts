import { describeUnopenedLinks, TlsPolicy } from './tls-policy.ts';
import type { TlsLink } from './tls-policy.ts';
import type { TlsReport } from './tls.ts';

const PAYMENTS = { from: 'api', to: 'payments', port: 443 };
const DB = { from: 'api', to: 'db', port: 5432 };
const OPENED = { outcome: 'opened', isConnectionBroken: false } as const;
const LEFT = { outcome: 'client-left', isConnectionBroken: true } as const;

function connect(policy: TlsPolicy, link: TlsLink, report: TlsReport): void {
  if (policy.shouldOpen(link)) policy.record(link, report);
}

it.each([true, false])('repeats no run of a project without TLS, which has passed: %s', (hasPassed) => {
  expect(new TlsPolicy('learning').concludeRun({ hasPassed })).toBe(false);
});

it('opens only the links that have worked once a run has passed', () => {
  const policy = new TlsPolicy('learning');
  connect(policy, PAYMENTS, OPENED);

  expect(policy.concludeRun({ hasPassed: true })).toBe(false);
  expect([PAYMENTS, DB].map((link) => policy.shouldOpen(link))).toEqual([true, false]);
});

it.each([
  ['opened', true],
  ['client-refused', false],
] as const)(
  'opens the link of a new client if that of another one has the state %s: %s',
  (state, isOpened) => {
    const policy = new TlsPolicy('learning');
    policy.restore([{ ...PAYMENTS, state }]);

    expect(policy.shouldOpen({ ...PAYMENTS, from: 'worker' })).toBe(isOpened);
  },
);

it.each<[TlsReport, boolean]>([
  [LEFT, true],
  [{ outcome: 'unknown-protocol', isConnectionBroken: false }, true],
  [{ outcome: 'server-wants-certificate', isConnectionBroken: false }, false],
])('after %j, repeats a run that has passed: %s', (report, isRepeated) => {
  const policy = new TlsPolicy('learning');
  connect(policy, DB, report);

  expect(policy.concludeRun({ hasPassed: true })).toBe(isRepeated);
  expect(policy.shouldOpen(DB)).toBe(false);
});

it('gives up the refused link first, and all others if the project still fails', () => {
  const policy = new TlsPolicy('learning');
  const runAndFail = (): boolean => {
    connect(policy, PAYMENTS, OPENED);
    connect(policy, DB, LEFT);
    return policy.concludeRun({ hasPassed: false });
  };

  expect([runAndFail(), policy.mayOpen(PAYMENTS)]).toEqual([true, true]);
  expect([runAndFail(), policy.mayOpen(PAYMENTS)]).toEqual([true, false]);
  expect(runAndFail()).toBe(false);
  expect(describeUnopenedLinks(policy.links)).toEqual([
    expect.stringContaining('[api → payments], because the project did not work'),
    expect.stringContaining('[api → db], because the client closes the connection'),
  ]);
});

it('gives up a link if only one of its clients leaves during the recording', () => {
  const policy = new TlsPolicy('learning');
  for (const report of [OPENED, LEFT, OPENED]) policy.record(DB, report);

  expect(policy.shouldOpen(DB)).toBe(false);
});

it('keeps a link open if its client leaves during a fault, but not if it refuses the certificate', () => {
  const policy = new TlsPolicy('learning');
  policy.restore([{ ...DB, state: 'opened' }]);

  connect(policy, DB, LEFT);
  expect(policy.shouldOpen(DB)).toBe(true);

  connect(policy, DB, { outcome: 'client-refused', isConnectionBroken: true });
  expect(policy.shouldOpen(DB)).toBe(false);
});
