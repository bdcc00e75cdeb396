/** P4: a node whose libp2p cannot start says so in its log and its status, and serves (DESIGN, section 6). */
import { poll } from '../../util/poll.ts';
import { ask, recorder } from './probe.ts';
import type { FaultProbe } from './probe.ts';

const LINES = ['[STARTUP] P2P failed to start: ', '[HTTP_SYNC] Heartbeat activated (secondary lung)'];

export const p2pStart: FaultProbe = async (play, member) => {
  const record = recorder(play, member, 'starts-without-p2p');
  const { length: logged } = await member.node.readLogs();
  const look = async () => {
    const ready = (await ask(play, member, '/ready')).status ?? 'no answer';
    const status = await member.client.fetchStatus().catch(() => null);
    const log = (await member.node.readLogs()).slice(logged);
    return [
      { what: 'GET /ready', wanted: ['200'], found: ready },
      {
        what: '`started` and `error` of its status',
        wanted: ['false p2p_listen_failed'],
        found: `${status?.started} ${status?.error}`,
      },
      ...LINES.map((line) => ({
        what: `its log has "${line}"`,
        wanted: ['true'],
        found: String(log.includes(line)),
      })),
    ];
  };
  return {
    inForce: async () => {
      const isRight = async (): Promise<true | null> =>
        (await look()).every(({ wanted, found }) => wanted.includes(found)) || null;
      await poll(isRight, {
        everyMs: 200,
        budgetMs: play.reachability.recoveryLimitMs,
        time: play.clock.createStopwatch(play),
        signal: play.signal,
      });
      for (const probe of await look()) record(probe);
    },
  };
};
