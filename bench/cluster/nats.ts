/**
 * Five servers of NATS with a JetStream key-value bucket of five replicas and its defaults. A write is a message to
 * `$KV.<bucket>.<key>`. The stream's leader answers it when a majority has it in a file. Those files are synced every
 * two minutes.
 *
 * @see https://docs.nats.io/reference/reference-protocols/nats-protocol
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { poll } from '../../chaos/kernel/poll.ts';
import { freePorts } from '../../chaos/backends/processes/free-ports.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import type { Ground } from './ground.ts';
import { Pool, type Protocol } from './pool.ts';

const START_LIMIT_MS = 20_000;
const LOOK_EVERY_MS = 100;
const ANSWER_MS = 1_000;
const BUCKET = 'bench';
const STREAM = `KV_${BUCKET}`;

interface NatsRequest {
  readonly subject: string;
  readonly payload: string;
}

/** Each request names its connection's inbox, and the answer arrives there as a message. */
const NATS: Protocol<NatsRequest, string> = {
  greet: (connection) =>
    `CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB inbox.${connection} 1\r\n`,
  write: ({ subject, payload }, connection) =>
    `PUB ${subject} inbox.${connection} ${payload.length}\r\n${payload}\r\n`,
  read(received) {
    const end = received.indexOf('\r\n');
    if (end < 0) return null;
    const [verb, ...fields] = received.toString('latin1', 0, end).split(' ');
    if (verb === '-ERR') throw new Error(`NATS: ${fields.join(' ')}`);
    // An HMSG (a message with headers) means that the subject has no responders.
    if (verb !== 'MSG' && verb !== 'HMSG') return { bytes: end + 2 };
    const bytes = end + 2 + Number(fields.at(-1)) + 2;
    return received.length < bytes ? null : { answer: received.toString('utf8', end + 2, bytes - 2), bytes };
  },
};

/** Part of the answer of `$JS.API.STREAM.INFO`. */
interface StreamInfo {
  readonly error?: { readonly description: string };
  readonly cluster?: {
    readonly leader?: string;
    readonly replicas?: readonly { readonly current: boolean; readonly lag?: number }[];
  };
}

export async function startNats(ground: Ground): Promise<Contender> {
  const ports = await freePorts(2 * SERVERS);
  const [clientPorts, peerPorts] = [ports.slice(0, SERVERS), ports.slice(SERVERS)];
  const servers = clientPorts.map((port, i) => {
    const file = join(ground.directory, `nats-${i}.conf`);
    const routes = peerPorts.map((peer) => `"nats://127.0.0.1:${peer}"`).join();
    const text = [
      `server_name: "${i}"`,
      `listen: "127.0.0.1:${port}"`,
      `jetstream { store_dir: "${join(ground.directory, `nats-${i}`)}" }`,
      `cluster { name: bench, listen: "127.0.0.1:${memberOf(peerPorts, i)}", routes: [${routes}] }`,
    ];
    writeFileSync(file, text.join('\n'));
    return ground.adopt(spawn('nats-server', ['-c', file], { stdio: 'ignore' }));
  });
  const pools = clientPorts.map((port) => new Pool(port, NATS));
  const ask = async (server: number, subject: string, payload: string): Promise<string> =>
    memberOf(pools, server).ask({ subject, payload });
  const info = async (): Promise<StreamInfo> =>
    JSON.parse(await ask(0, `$JS.API.STREAM.INFO.${STREAM}`, '')) as StreamInfo;

  const contender: Contender = {
    name: 'NATS',
    about: 'in the files of three of five servers, which sync them every two minutes',
    servers,
    put: async (server, key) => {
      const answer = await ask(server, `$KV.${BUCKET}.${key}`, VALUE);
      if (!answer.includes('"seq"')) throw new Error(`NATS: ${answer}`);
    },
    has: null,
    isSettled: async () =>
      (await info()).cluster?.replicas?.every(({ current, lag = 0 }) => current && lag === 0) === true,
    leader: async () => Number((await info()).cluster?.leader),
    close: () => pools.forEach((pool) => pool.close()),
  };
  const stream = {
    name: STREAM,
    subjects: [`$KV.${BUCKET}.>`],
    num_replicas: SERVERS,
    max_msgs_per_subject: 1,
  };
  const isUp = async (): Promise<true | null> => {
    const making = ask(0, `$JS.API.STREAM.CREATE.${STREAM}`, JSON.stringify(stream)).catch(() => '');
    // Until the servers have a leader, some requests are never answered.
    const made = await Promise.race([making, pause(ANSWER_MS, '')]);
    return made.includes('"config"') && (await contender.isSettled()) ? true : null;
  };
  const waiting = { everyMs: LOOK_EVERY_MS, budgetMs: START_LIMIT_MS, signal: ground.signal };
  if ((await poll(isUp, waiting)) === null) throw new Error('NATS has no stream');
  return contender;
}
