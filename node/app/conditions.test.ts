import { readFileSync } from 'node:fs';
import { HandClock } from '../../test/support/hand-clock.ts';
import { BatchThread } from '../signing/batch-thread.ts';
import { ConditionWatch } from '../observe/condition-watch.ts';
import { checksOf, type CheckedParts } from './conditions.ts';

it('the manual names every condition', () => {
  const manual = readFileSync(new URL('../../docs/how-to/monitor.md', import.meta.url), 'utf8');
  expect(checksOf({} as CheckedParts).filter(({ name }) => !manual.includes(`\`${name}\``))).toEqual([]);
});

it('a thread that cannot start is a warning', () => {
  const logger = { error() {}, warn() {}, info() {}, debug() {} };
  const verifier = new BatchThread({ logger, program: new URL('about:blank') });
  const { texts } = watching('threads', { verifier });
  expect(texts()).toEqual([]);
  verifier.wake();
  expect(texts()).toEqual([expect.stringMatching(/^a verifier thread died.* \(.*URL/)]);
});

describe('a second lung', () => {
  it('that reaches nobody for a while is logged once, and stays a warning until it reaches a member', () => {
    const reached = { p2p: true, http: false };
    const { clock, logged, texts } = lungs(reached);
    clock.pass(30_000);
    expect([logged, texts()]).toEqual([[], []]);
    clock.pass(300_000);
    expect(texts()).toEqual([expect.stringMatching(/^HTTP reaches no member, .*proxy\.test:3128/)]);
    reached.http = true;
    clock.pass(10_000);
    expect([logged, texts()]).toEqual([['Degraded', 'Condition ended'], []]);
  });

  it.each([
    [
      { p2p: false, http: true },
      ['P2P reaches no member, but HTTP does: if HTTP fails, this node is isolated'],
    ],
    [{ p2p: false, http: false }, []],
    [{ p2p: null, http: true }, []],
    [{ p2p: true, http: true }, []],
  ])('with %j gives %j', (reached, expected) => {
    const { clock, texts } = lungs(reached);
    clock.pass(60_000);
    expect(texts()).toEqual(expected);
  });

  it('that fails only briefly is not reported', () => {
    const reached = { p2p: true, http: true };
    const { clock, logged } = lungs(reached);
    for (let n = 0; n < 20; n += 1) {
      reached.http = !reached.http;
      clock.pass(20_000);
    }
    expect(logged).toEqual([]);
  });
});

function lungs(reached: { readonly p2p: boolean | null; readonly http: boolean }) {
  const core = { members: () => ({}), peers: () => [{ p2p: { state: reached.p2p ? 'alive' : 'dead' } }] };
  const http = {
    get answering() {
      return reached.http ? ['a'] : [];
    },
    proxiesInUse: () => ['http://proxy.test:3128'],
  };
  return watching('second_lung', { core, lungs: { http, p2p: reached.p2p } });
}

function watching(condition: string, parts: object) {
  const clock = new HandClock();
  const logged: string[] = [];
  const log = (message: string): void => void logged.push(message);
  const checks = checksOf(parts as CheckedParts).filter(({ name }) => name === condition);
  const watch = new ConditionWatch(
    { clock, logger: { error: log, warn: log, info: log, debug: log } },
    checks,
  );
  watch.start();
  return { clock, logged, texts: () => watch.current().map(({ text }) => text) };
}
