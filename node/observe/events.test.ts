import type { LogFields, Logger } from '../ports.ts';
import type { TimestampedEvent, LatticeEvent } from '../protocol/events.ts';
import type { Digest, NodeId } from '../protocol/ids.ts';
import { EventLog } from './events.ts';

const peer = '12D3KooWPeer' as NodeId;
const local = 'a'.repeat(64) as Digest;
const remote = 'b'.repeat(64) as Digest;

it.each<[LatticeEvent, readonly string[]]>([
  [
    { type: 'mode', from: 'P2P', to: 'HTTP', reason: 'no gossip for 1000 ms' },
    ['warn [HTTP_SYNC] Failover: sync_mode P2P → HTTP (no gossip for 1000 ms)'],
  ],
  [
    { type: 'mode', from: 'HTTP', to: 'P2P', reason: 'gossip heard' },
    ['info [LATTICE_P2P] Failback: sync_mode HTTP → P2P (gossip heard)'],
  ],
  [
    { type: 'mode', from: 'NONE', to: 'P2P', reason: 'gossip heard' },
    ['info [LATTICE_P2P] sync_mode NONE → P2P (gossip heard)'],
  ],
  [
    { type: 'mode', from: 'HTTP', to: 'NONE', reason: 'nobody answers' },
    ['warn [HTTP_SYNC] Isolated: sync_mode HTTP → NONE (nobody answers)'],
  ],
  [
    { type: 'peer', peer, lung: 'p2p', from: 'alive', to: 'suspect', reason: 'silent for 1000 ms' },
    ['info [P2P_HEARTBEAT] peer 12D3KooWPeer suspect, was alive (silent for 1000 ms)'],
  ],
  [
    { type: 'peer', peer, lung: 'http', from: 'alive', to: 'suspect', reason: 'timeout' },
    ['debug [HTTP_SYNC] peer 12D3KooWPeer suspect, was alive (timeout)'],
  ],
  [
    { type: 'divergence', peer, lung: 'http', local, remote },
    [
      'info [HTTP_SYNC] State divergence detected from http://peer:8000',
      `info [HTTP_SYNC]   Local: ${local}`,
      `info [HTTP_SYNC]   Peer: ${remote}`,
    ],
  ],
  [
    {
      type: 'reconciliation',
      peer,
      lung: 'http',
      strategy: 'descent',
      pulled: 3,
      pushed: 2,
      roundTrips: 2,
      tookMs: 14.2,
      outcome: 'equal',
      reason: '',
    },
    [
      'info [RECONCILIATION] descent with 12D3KooWPeer over http: pulled 3, pushed 2, ' +
        '2 round trips, 14 ms, roots equal',
    ],
  ],
  [
    { type: 'lung', lung: 'p2p', state: 'down', reason: 'p2p_start_timeout' },
    ['warn [LATTICE_P2P] P2P lung down (p2p_start_timeout)'],
  ],
  [{ type: 'forced', mode: 'HTTP' }, ['warn [HTTP_SYNC] Operator forces HTTP']],
  [
    { type: 'conflict', key: 'a\nb', siblings: 1 },
    ['info [RECONCILIATION] conflict on "a\\nb": 1 sibling kept'],
  ],
  [
    { type: 'refused', peer: null, lung: 'p2p', what: 'peer', reason: 'wrong key' },
    ['warn [LATTICE_P2P] refused a peer from an unauthenticated client (wrong key)'],
  ],
])('logs %j in words for operators', (event, wanted) => {
  const { log, lines } = start();
  log.publish(event);
  expect(lines).toEqual(wanted);
});

it('numbers and dates events, and sends them to subscribers until they stop', () => {
  const { log } = start();
  const heard: TimestampedEvent[] = [];
  const stop = log.subscribe((event) => heard.push(event));
  log.publish({ type: 'forced', mode: null });
  log.publish({ type: 'forced', mode: 'P2P' });
  stop();
  log.publish({ type: 'forced', mode: null });
  expect(heard.map(({ id, at }) => [id, at])).toEqual([
    [1, 5],
    [2, 5],
  ]);
});

it('keeps only the newest events', () => {
  const { log } = start({ maxRecentEvents: 3 });
  for (let i = 0; i < 5; i += 1) log.publish({ type: 'forced', mode: null });
  expect(log.listRecent().map(({ id }) => id)).toEqual([3, 4, 5]);
});

it('continues when a listener fails', () => {
  const { log, lines, counted } = start();
  const heard: number[] = [];
  log.subscribe(() => {
    throw new Error('listener');
  });
  log.subscribe((event) => heard.push(event.id));
  log.publish({ type: 'forced', mode: null });
  expect(heard).toEqual([1]);
  expect(counted).toEqual([1]);
  expect(lines.at(-1)).toMatch(/could not be recorded/);
});

it('limits the lines that strangers cause in the log, and still counts every refusal', () => {
  const { log, lines, counted } = start();
  for (let i = 0; i < 1000; i += 1) {
    log.publish({ type: 'refused', peer: null, lung: 'http', what: 'message', reason: 'bad signature' });
  }
  expect(lines).toHaveLength(21);
  expect(counted).toHaveLength(1000);
});

it.each(['metrics', 'log'])(
  'still notifies the subscribers of an event that makes the %s throw',
  (broken) => {
    const errors: string[] = [];
    const failIfBroken = (part: string) => (): void => {
      if (part === broken) throw new RangeError('a counter cannot decrease');
    };
    const write = failIfBroken('log');
    const logger: Logger = {
      error: (message) => {
        errors.push(message);
      },
      warn: write,
      info: write,
      debug: write,
    };
    const log = new EventLog({
      logger,
      clock: { getWallMs: () => 5 },
      metrics: { observe: failIfBroken('metrics') },
    });
    const received: TimestampedEvent[] = [];
    log.subscribe((event) => received.push(event));

    log.publish({ type: 'mode', from: 'P2P', to: 'HTTP', reason: 'no gossip for 1000 ms' });

    expect(received).toHaveLength(1);
    expect(errors).toEqual([expect.stringContaining('could not be recorded')]);
  },
);

function start(options: { maxRecentEvents?: number } = {}) {
  const lines: string[] = [];
  const counted: number[] = [];
  const write =
    (level: string) =>
    (message: string, fields?: LogFields): void => {
      lines.push(`${level} [${fields?.tag ?? ''}] ${message}`);
    };
  const logger: Logger = {
    error: write('error'),
    warn: write('warn'),
    info: write('info'),
    debug: write('debug'),
  };
  const log = new EventLog(
    {
      logger,
      clock: { getWallMs: () => 5 },
      metrics: {
        observe: (event) => {
          counted.push(event.id);
        },
      },
      findPeerUrl: () => 'http://peer:8000',
    },
    options,
  );
  return { log, lines, counted };
}
