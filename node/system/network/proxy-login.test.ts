import { HandClock } from '../../../test/support/hand-clock.ts';
import {
  LOGIN_REFUSED_CODE,
  ProxyLogin,
  TUNNEL_REFUSED_CODE,
  type ProxiedRequestResult,
} from './proxy-login.ts';

const REFUSAL = {
  kind: 'response',
  url: 'http://member.test',
  status: 407,
  hasChallenge: true,
  isSocketReused: false,
} as const;

it.each<[string, boolean, ProxiedRequestResult]>([
  ['a 407 with a challenge', true, REFUSAL],
  ['a 407 to CONNECT', true, { kind: 'error', url: 'https://member.test', code: LOGIN_REFUSED_CODE }],
  ['a 407 without a challenge', false, { ...REFUSAL, hasChallenge: false }],
  ['a 407 inside a tunnel', false, { ...REFUSAL, url: 'https://member.test' }],
  ['another status with a challenge', false, { ...REFUSAL, status: 200 }],
  [
    'another refusal of CONNECT',
    false,
    { kind: 'error', url: 'https://member.test', code: TUNNEL_REFUSED_CODE },
  ],
])('after %s, pauses the requests: %s', (_description, isPaused, result) => {
  const login = new ProxyLogin(new HandClock(), async () => 'not-refused', 'http://proxy.test');

  const refusal = login.recordResult(result);

  expect([refusal !== null, login.problem !== null]).toEqual([isPaused, isPaused]);
});

const RESET = { kind: 'error', url: 'http://member.test', code: 'ECONNRESET' } as const;

it.each<[string, boolean, ProxiedRequestResult]>([
  ['a reset', true, RESET],
  ['a 401 with the scheme Basic', true, { ...REFUSAL, status: 401, serverChallenge: 'Basic realm="x"' }],
  ['a 401 with the scheme Bearer', false, { ...REFUSAL, status: 401, serverChallenge: 'Bearer realm="x"' }],
  ['a 401 without a challenge', false, { ...REFUSAL, status: 401 }],
  ['a reset of a tunnel', false, { ...RESET, url: 'https://member.test' }],
])('after %s, checks a login that was accepted before: %s', async (_description, isChecked, result) => {
  const login = new ProxyLogin(new HandClock(), async () => 'refused', 'http://proxy.test');
  login.recordResult({ ...REFUSAL, status: 200 });

  const refusal = await login.recordResultAndCheck(result);

  expect(refusal !== null).toBe(isChecked);
});

it('holds back no request while it checks an accepted login', async () => {
  const login = new ProxyLogin(new HandClock(), () => new Promise(() => undefined), 'http://proxy.test');
  login.recordResult({ ...REFUSAL, status: 200 });

  login.recordResult(RESET);

  expect(await login.waitForTurn()).toBeNull();
});
