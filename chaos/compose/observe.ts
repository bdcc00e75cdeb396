/**
 * Starts a copy of a project once, and sees what the files cannot say: which services are jobs, which ports listen and
 * what they answer, and who talks to whom. It looks at the first replica of each service.
 */
import { once } from 'node:events';
import { createServer, isIPv6 } from 'node:net';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { connectEngine, PROJECT_LABEL, SERVICE_LABEL } from '../backends/docker/engine.ts';
import { ensureFaultsImage } from '../backends/docker/image.ts';
import { endOfLog } from '../core/cluster.ts';
import { BadFileError } from '../core/util/files.ts';
import { poll } from '../core/util/poll.ts';
import { newRunId } from '../core/run/run-directory.ts';
import { TargetCluster } from './cluster.ts';
import { START_LIMIT_MS } from './cluster.ts';
import type { TargetNode } from './node.ts';
import { ask, Probe } from './probe.ts';
import { commandOf } from './project.ts';
import { distinct, frontOf, isSame, looksLikeJob, PING, requestIn } from './survey.ts';
import type { Port, Question, Surveyed } from './survey.ts';
import type { Description } from './target.ts';

export interface Observing {
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

export interface Observation {
  readonly services: readonly Surveyed[];
  /** the services that keep exchanging packets with others while a client asks the front */
  readonly busy: readonly string[];
  /** from the start of the first container until the last service was ready */
  readonly startMs: number;
}

/** How long a service without a port is watched, in case it opens one or turns out to be a job. A guess. */
const PATIENCE_MS = 20_000;
/** A service may open its ports one after the other. */
const QUIET_MS = 1_500;
/** A guess: generous, because a slow page must not pass for an unknown protocol. */
const ANSWER_MS = 10_000;
const LOOK_EVERY_MS = 500;
/** Shorter than half the cut of the first scenario. */
const SPAN_MS = 2_000;
/** From here on, the kernel hands out ports at random. */
const EPHEMERAL = 32_768;
/** A service may end with 0 a few times until those that it needs are there. */
const JOB_RESTARTS = 5;
const PORTS_MAX = 12;
const PATHS = ['/', '/health', '/healthz', '/readyz', '/ping'];

/** @param target names the files; its services are ignored. @throws BadFileError, or the signal's reason */
export async function observe(
  target: Description,
  guesses: readonly Surveyed[],
  options: Observing,
): Promise<Observation> {
  const { signal, progress } = options;
  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, signal);
  const own = guesses.filter(({ service }) => service.network_mode === undefined);
  const services = Object.fromEntries(own.map(({ name, replicas }) => [name, { replicas, ports: {} }]));
  const cluster = new TargetCluster(
    engine,
    { ...target, services },
    { ...options, runId: newRunId(), variables: target.variables, preparation: { faults: [] } },
  );
  try {
    await cluster.open();
    const { services: started, startMs } = await settle(cluster, guesses, options);
    progress('asking each port for its protocol');
    const asked = await Promise.all(started.map((one) => withProbes(nodeOf(cluster, one), one, options)));
    const linked = await Promise.all(asked.map((one) => withCalls(cluster, one)));
    const busy = await busyAmong(cluster, linked, options);
    signal.throwIfAborted();
    return { services: linked, busy, startMs };
  } finally {
    progress('removing the copy');
    for (const left of (await cluster.close()).leftovers) progress(`left behind: ${left}`);
  }
}

/** What is missing, and how long to wait for it: `PATIENCE_MS`, or the start limit. Only `fatal` is then an error. */
type Lack = readonly [wait: 'fatal' | 'limit' | 'patience', what: string];

/** Waits until each service has ended well, or is healthy and listens. @returns those that keep running */
async function settle(cluster: TargetCluster, guesses: readonly Surveyed[], { signal, progress }: Observing) {
  const { dockerode } = cluster.engine.container;
  const filters = { label: [`${PROJECT_LABEL}=${cluster.project}`] };
  const containers = await dockerode.listContainers({ all: true, filters });
  const [begunAt, limitMs] = [
    Date.now(),
    cluster.target['start-limit'] ?? START_LIMIT_MS + (await cluster.startPeriodMs()),
  ];
  const [jobs, healthy] = [new Set<string>(), new Set<string>()];
  let firstAt = begunAt;

  async function look(guess: Surveyed): Promise<{ seen: Surveyed; lack: Lack | null }> {
    const { name, ports: declared } = guess;
    const container = containers.find(({ Labels }) => Labels[SERVICE_LABEL] === name);
    const { State, Config, RestartCount } = await dockerode.getContainer(container?.Id ?? '').inspect();
    const node = nodeOf(cluster, guess);
    firstAt = Math.min(firstAt, Date.parse(State.StartedAt));
    if (!State.Running || State.Restarting) {
      if (State.ExitCode === 0 && (!State.Restarting || RestartCount >= JOB_RESTARTS)) {
        progress(`${name} is a job: it ended with 0`);
        jobs.add(name);
      }
      const ended = `ended with ${State.ExitCode}: ${endOfLog((await node?.logs()) ?? '')}`;
      if (State.ExitCode !== 0 && !State.Restarting) throw new BadFileError(`${name} ${ended}`);
      return { seen: guess, lack: ['fatal', ended] };
    }
    const sockets = (await socketsOf(node)).filter(({ isListening }) => isListening);
    const open = declared.filter((port) => sockets.some((socket) => isSame(socket, port)));
    const fixed = sockets.filter(({ number }) => number < EPHEMERAL);
    const others = open.length + fixed.length > 0 ? fixed : sockets.filter(({ isUdp }) => !isUdp);
    const found = others.map(({ number, isUdp }): Port => ({ number, isUdp, source: 'found' }));
    const ports = distinct([...open, ...found.toSorted((a, b) => a.number - b.number)]).slice(0, PORTS_MAX);
    const seen = { ...guess, ports, health: commandOf(Config.Healthcheck?.Test) };
    const unready = node === undefined || healthy.has(name) ? null : await cluster.whyNotReady(node);
    if (unready !== null) return { seen, lack: ['fatal', unready] };
    healthy.add(name);
    return { seen, lack: lackOf(guess, seen) };
  }

  let last = { text: '', at: begunAt };
  const services = await poll(
    async () => {
      const looks = await Promise.all(guesses.filter(({ name }) => !jobs.has(name)).map(look));
      const lasting = looks.filter(({ seen }) => !jobs.has(seen.name));
      const [now, text] = [
        Date.now(),
        JSON.stringify(lasting.map(({ seen, lack }) => [seen.ports, lack?.[0]])),
      ];
      const waits = { fatal: Infinity, limit: limitMs, patience: PATIENCE_MS };
      const lacks = lasting.flatMap(({ seen, lack }) =>
        lack !== null && now - begunAt < waits[lack[0]] ? `${seen.name} (${lack[1]})` : [],
      );
      const told = lacks.join(', ');
      if (now - begunAt >= limitMs && told !== '')
        throw new BadFileError(`not ready after ${limitMs / 1000} s; --start-limit allows more: ${told}`);
      if (told !== '' && text !== last.text) progress(`waiting for ${told}`);
      last = { text, at: text === last.text ? last.at : now };
      const isQuiet = now - last.at >= QUIET_MS || now - begunAt >= limitMs;
      return told === '' && isQuiet ? lasting.map(({ seen }) => seen) : null;
    },
    { everyMs: LOOK_EVERY_MS, budgetMs: Infinity, signal },
  );
  return { services: services ?? [], startMs: last.at - firstAt };
}

function lackOf(guess: Surveyed, { ports, health, service }: Surveyed): Lack | null {
  if (looksLikeJob(guess) && ports.length === 0) return ['limit', 'it may be a job'];
  if (service.network_mode !== undefined) return null;
  const closed = guess.ports.filter(
    (port) => port.source !== 'found' && !ports.some((one) => isSame(one, port)),
  );
  const what = `nothing listens on ${closed.map(({ number }) => number).join(', ')}, except perhaps for localhost`;
  if (closed.length > 0 && ports.some(({ source }) => source !== 'found')) return ['patience', what];
  if (closed.some(({ source }) => source === 'published')) return ['fatal', what];
  if (closed.length > 0) return [ports.length === 0 ? 'limit' : 'patience', what];
  return ports.length === 0 && health === null ? ['patience', 'it may open a port, or be a job'] : null;
}

/** Without those of the loopback, where Docker's DNS also is. */
async function socketsOf(node: TargetNode | undefined) {
  const table = await inside(node, 'ss -Htuan');
  const rows = table.matchAll(/^(tcp|udp) +(\S+) +\d+ +\d+ +(\S+):(\d+) +\[?(?:::ffff:)?(\S+?)]?:(\S+)/gm);
  return Array.from(rows)
    .filter(([, , , local = '']) => !/^(\[::ffff:)?127\.|^\[::1]/.test(local))
    .map(([, protocol, state, , number, peer = '']) => ({
      number: Number(number),
      isUdp: protocol === 'udp',
      isListening: state === 'LISTEN' || state === 'UNCONN',
      peer,
    }));
}

async function withProbes(
  node: TargetNode | undefined,
  seen: Surveyed,
  options: Observing,
): Promise<Surveyed> {
  if (node === undefined) return seen;
  const withProbe = async (port: Port): Promise<Port> => {
    const asking = (question: Question): Promise<string> => answerOf(node, port, question, options.signal);
    const probe = port.isUdp
      ? undefined
      : await questionFor(asking, requestIn(seen.health, port.number), options);
    const speaks = probe?.http ?? (probe?.tcp === undefined ? 'no known protocol' : 'Redis');
    const tls = probe?.tls === undefined ? '' : ', over TLS';
    options.progress(
      `${seen.name}:${port.number}${port.isUdp ? '/udp is open' : ` answers ${speaks}${tls}`}`,
    );
    return { ...port, probe };
  };
  return { ...seen, ports: await Promise.all(seen.ports.map(withProbe)) };
}

async function questionFor(
  asking: (question: Question) => Promise<string>,
  ofHealth: Question | undefined,
  { signal }: Observing,
): Promise<Question | undefined> {
  const tls = 'insecure';
  const plain = await asking({ http: 'GET /' });
  // Some servers answer plain HTTP on a port for TLS, with 400.
  if (plain === '' || plain.startsWith('400')) {
    const questions = [{ http: 'GET /', tls }, PING, { ...PING, tls }, { connect: true, tls }] as const;
    const [https, ...answers] = await Promise.all(questions.map(asking));
    if (https !== '') return pageFor({ tls });
    const fits = (answer: string, i: number): boolean =>
      i < 2 ? RegExp(PING.ok).test(answer) : answer !== '';
    if (plain === '') return questions.slice(1)[answers.findIndex(fits)];
  }
  return pageFor({});

  /** The page with the best status. A proxy answers 5xx until the service behind it is ready. */
  async function pageFor(over: Question): Promise<Question | undefined> {
    const best = async (): Promise<Question | null> => {
      let [page, status]: [Question | null, string] = [null, '5'];
      for (const http of new Set([ofHealth?.http ?? 'GET /', ...PATHS.map((path) => `GET ${path}`)])) {
        const [got = '5'] = await asking({ http, ...over });
        if (got === '2') return { http, ...over };
        if (got < status) [page, status] = [{ http, ...over, ok: `^${got}` }, got];
      }
      return page;
    };
    return (await poll(best, { everyMs: LOOK_EVERY_MS, budgetMs: PATIENCE_MS, signal })) ?? undefined;
  }
}

/** Asks through the side container: the port is not published, and a Mac cannot reach containers. '': no answer */
async function answerOf(node: TargetNode, { number }: Port, question: Question, stop: AbortSignal) {
  if (node.state !== 'running') return '';
  const tunnel = await node.sidecar.connect({ host: node.address, port: number });
  const server = createServer((socket) => {
    pipeline(tunnel.output, socket, () => undefined);
    socket.pipe(tunnel.input);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = () => ({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  const signal = AbortSignal.any([stop, AbortSignal.timeout(ANSWER_MS)]);
  const asked = {
    name: node.name,
    endpoint,
    listens: () => node.listens(),
    exec: node.exec.bind(node),
  };
  return ask(asked, Probe.parse(question), {}, signal)
    .catch(() => '')
    .finally(() => {
      server.close();
      tunnel.input.destroy();
    });
}

/** A connection that has just been closed still shows. */
async function withCalls(cluster: TargetCluster, seen: Surveyed): Promise<Surveyed> {
  const sockets = await socketsOf(nodeOf(cluster, seen));
  const outgoing = sockets.filter(
    (one) => !sockets.some((own) => own.isListening && own.number === one.number),
  );
  const called = cluster.nodes.filter((node) =>
    outgoing.some(({ peer }) => addressesOf(node).includes(peer)),
  );
  return { ...seen, calls: [...seen.calls, ...called.map(({ serviceName }) => serviceName)] };
}

/** A cut is proven only if it stops packets of the project. An idle connection has none. */
async function busyAmong(
  cluster: TargetCluster,
  services: readonly Surveyed[],
  { signal, progress }: Observing,
) {
  const front = frontOf(services);
  const running = cluster.nodes.filter(({ state }) => state === 'running');
  if (front === null || running.length < 2) return [];
  progress('watching who talks to whom');
  let busy = running.filter((node) => services.some((one) => nodeOf(cluster, one) === node));
  for (const node of busy) {
    const peers = running.flatMap((other) => (other === node ? [] : addressesOf(other)));
    const rules = peers.map(
      (peer) => `${isIPv6(peer) ? 'ip6' : 'ip'} daddr ${peer} meta l4proto { tcp, udp } counter name sent;`,
    );
    const chain = `chain out { type filter hook output priority 0; ${rules.join(' ')} }`;
    await inside(node, `nft 'table inet watch { counter sent {}; ${chain}; }'`);
  }
  const [entry, { probe }] = [nodeOf(cluster, front.service), front.port];
  // Packets in two spans are not just the last traces of the start.
  for (let span = 0; span < 2; span += 1) {
    const asking = entry && probe && answerOf(entry, front.port, probe, signal);
    await Promise.all([asking, delay(SPAN_MS, null, { signal })]);
    const counts = await Promise.all(busy.map((node) => inside(node, 'nft reset counter inet watch sent')));
    busy = busy.filter((_, i) => /packets [1-9]/.test(counts[i] ?? ''));
  }
  return busy.map(({ serviceName }) => serviceName);
}

/** Runs a script in the node's network. The node may end at any time; then there is no output. */
async function inside(node: TargetNode | undefined, script: string): Promise<string> {
  return node?.state === 'running' ? node.sidecar.shell(script, '').catch(() => '') : '';
}

function nodeOf(cluster: TargetCluster, { name }: Surveyed): TargetNode | undefined {
  return cluster.nodes.find(({ serviceName }) => serviceName === name);
}

function addressesOf(node: TargetNode): readonly string[] {
  return [...node.networks.values()].flat();
}
