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
  ['a 407 to CONNECT', true, { kind: 'error', code: LOGIN_REFUSED_CODE }],
  ['a 407 without a challenge', false, { ...REFUSAL, hasChallenge: false }],
  ['a 407 inside a tunnel', false, { ...REFUSAL, url: 'https://member.test' }],
  ['another status with a challenge', false, { ...REFUSAL, status: 200 }],
  ['another refusal of CONNECT', false, { kind: 'error', code: TUNNEL_REFUSED_CODE }],
])('after %s, pauses the requests: %s', (_description, isPaused, result) => {
  const login = new ProxyLogin(new HandClock(), 'http://proxy.test');

  const refusal = login.recordResult(result);

  expect([refusal !== null, login.problem !== null]).toEqual([isPaused, isPaused]);
});
