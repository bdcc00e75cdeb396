/**
 * The variants of the fault `link` that a sweep tries. A sweep records the messages of a fault-free run, and then
 * disturbs each message in turn. `SweepVariant` explains the fields.
 */
import { LONG_FAULT_MS, LONG_WAIT_MS } from '../core/variants.ts';
import type { SweepVariant } from '../core/variants.ts';
import type { ServerError } from '../core/wire-protocol.ts';

/** A slow response exceeds the timeouts that callers usually choose. A long freeze exceeds most others. */
const SLOW_RESPONSE_SECONDS = 10;

export const SWEEP_VARIANTS: Readonly<Record<string, SweepVariant>> = {
  'lose-response': {
    rank: 1,
    point: 'message',
    needs: 'response',
    fields: { lose: 'response' },
    description: 'the response is lost',
    contrast: 'lose',
    followsErrorPaths: true,
  },
  lose: {
    rank: 2,
    point: 'message',
    fields: { lose: 'request' },
    description: 'the request is lost',
    contrast: 'lose-response',
    followsErrorPaths: true,
  },
  'status-503': {
    rank: 3,
    point: 'message',
    needs: 'http',
    // Three errors in a row outlast a single retry.
    fields: { status: 503, first: 3 },
    description: 'up to three requests in a row get the response 503',
    contrast: 'lose',
    followsErrorPaths: true,
  },
  slow: {
    rank: 6,
    point: 'message',
    needs: 'may-time-out',
    fields: { hold: `${SLOW_RESPONSE_SECONDS}s` },
    description: `the response takes ${SLOW_RESPONSE_SECONDS} s, unless the caller gives up first`,
    typicalMs: SLOW_RESPONSE_SECONDS * 1_000,
    contrast: 'lose-response',
    keepsConnection: true,
  },
  close: {
    rank: 4,
    point: 'message',
    needs: 'complete-response',
    fields: { lose: 'connection' },
    description: 'the connection closes after the response',
    contrast: 'lose-response',
  },
  redeliver: {
    rank: 4,
    point: 'message',
    needs: 'delivery',
    // The broker delivers the message again once the connection has closed. Reports tell this from `close` by `first`.
    fields: { lose: 'connection', first: 1 },
    description: 'the message is delivered again while it is being handled',
    contrast: 'lose',
  },
  reconnect: {
    rank: 7,
    point: 'message',
    fields: { lose: 'request', reconnection: true },
    description: 'the request and the first reconnection are lost',
    inapplicableReason: 'the client did not open a new connection at once',
    contrast: 'lose',
  },
  'status-500': {
    rank: 8,
    point: 'message',
    needs: 'http',
    // The server has done the work, so a retry repeats it.
    fields: { status: 500, on: 'response' },
    description: 'the server handles the request, but the response is 500',
    contrast: 'status-429',
  },
  'status-429': {
    rank: 9,
    point: 'message',
    needs: 'http',
    fields: { status: 429 },
    description: 'the response is 429',
    contrast: 'lose',
  },
  'status-401': {
    rank: 9,
    point: 'message',
    needs: 'credentials',
    // A token has expired, so the client may have to fetch another.
    fields: { status: 401 },
    description: 'the response is 401',
    contrast: 'status-429',
  },
  half: {
    rank: 12,
    point: 'message',
    needs: 'response',
    fields: { lose: 'half-response' },
    description: 'only half of the response arrives',
    contrast: 'lose-response',
  },
  stall: {
    rank: 15,
    point: 'message',
    needs: 'response',
    fields: { delay: '10m', on: 'response' },
    description: 'the response stalls',
    holdMs: 1_500,
    outlastsCalls: true,
    keepsConnection: true,
  },
  ...createErrorVariant('cancelled', 5, 'the server cancels the statement'),
  ...createErrorVariant('deadlock', 6, 'the statement fails with a deadlock'),
  ...createErrorVariant('serialization-failure', 6, 'the commit fails with a serialization failure'),
  // These three states of a server last for a while, so a single retry does not help.
  ...createErrorVariant('read-only', 10, 'up to three writes in a row find the server read-only', 3),
  ...createErrorVariant('loading', 11, 'up to three requests in a row find the server still loading', 3),
  ...createErrorVariant(
    'too-many-connections',
    11,
    'up to three connections in a row are refused as too many',
    3,
  ),
  // The recording of handshakes has this effect on all links at once, so the trials are needed only if that has failed.
  disconnect: {
    rank: 1,
    point: 'link',
    needs: 'failed-in-recording',
    // The delay does no harm. It proves that a client has connected again.
    fields: { fresh: true, delay: '1ms' },
    description: 'the open connections are closed',
  },
  failover: {
    rank: 10,
    point: 'link',
    needs: 'read-only',
    fields: { failover: true },
    description: 'the server stays read-only on the open connections, while new connections can write',
    inapplicableReason: 'no write used a connection that was already open',
    isPermanent: true,
  },
  // The server stays alive, so TCP's keep-alive does not end the wait as it may on a half-open connection.
  'no-response': {
    rank: 30,
    point: 'message',
    needs: 'main-call',
    fields: { hold: `${LONG_WAIT_MS / 1_000}s` },
    description: `no response comes for ${LONG_WAIT_MS / 1_000} s`,
    typicalMs: LONG_WAIT_MS / 2,
    isLong: true,
  },
  // A load balancer without a backend behaves like this. Clients often count such failures separately from refusals.
  refuse: {
    rank: 32,
    point: 'link',
    // A subscriber sends no further request on its open connection, so that connection is closed first.
    fields: { lose: 'request', first: 'all', fresh: true },
    description: `every connection is closed without a response, for ${LONG_FAULT_MS / 1_000} s`,
    holdMs: LONG_FAULT_MS,
    isLong: true,
  },
};

/** Creates the entry of `SWEEP_VARIANTS` that makes the first matching requests fail with this error. */
function createErrorVariant(
  error: ServerError,
  rank: number,
  description: string,
  first = 1,
): Readonly<Record<string, SweepVariant>> {
  const fields = first === 1 ? { error } : { error, first };
  return {
    [error]: {
      rank,
      point: 'message',
      needs: error,
      fields,
      description,
      contrast: 'lose',
      keepsConnection: true,
    },
  };
}
