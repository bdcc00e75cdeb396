/**
 * What `new` knows about the services of a project, and which of them users talk to. This file guesses it from the
 * compose files and the images; ./observe.ts corrects the guess on a running copy.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { connectEngine } from '../backends/docker/engine.ts';
import { inspectImage } from '../backends/docker/image.ts';
import type { Probe } from './probe.ts';
import { awaitedJobsOf, commandOf } from './project.ts';
import type { ComposeService, Project } from './project.ts';

/** A service that keeps running. */
export interface Surveyed {
  readonly name: string;
  readonly replicas: number;
  readonly service: ComposeService;
  readonly ports: readonly Port[];
  /** the services that it depends on or connects to */
  readonly calls: readonly string[];
  /** its health check as a command; null: it has none */
  readonly health: readonly string[] | null;
}

export interface Port {
  readonly number: number;
  readonly isUdp: boolean;
  /** `published`: in `ports`. `exposed`: in `expose`. `found`: in the image, or in the running container */
  readonly source: 'published' | 'exposed' | 'found';
  /** a question that it answers; absent: the protocol is unknown */
  readonly probe?: Question | undefined;
}

/** A probe as it is written in a file. */
export type Question = Pick<Probe, 'http' | 'tcp' | 'tls' | 'connect'> & { until?: string; ok?: string };

export const PING = { tcp: 'PING\r\n', until: '\\n', ok: '^(\\+PONG|-NOAUTH)' };

/** Other ports, such as 5000 and 9000, are too often something else. */
const HTTP = [80, 8080, 8000, 3000, 4200, 5173, 5601, 8008, 8081, 8888, 9090, 9200, 15_672];
const HTTPS = [443, 8443];
const JOB = /(^|[-_.])(init|setup|seed(er)?|migrat(e|or|ions?)|bootstrap)($|[-_.])/i;
/** Services that only look at the others. */
const TOOL =
  /adminer|admin4|pgadmin|myadmin|mongo-express|commander|insight|mailhog|mailpit|exporter|flower|-ui\b/;

/** @returns the services that are not known to be jobs, and have a network */
export async function surveyOf(project: Project, exposedBy = portsOfImage): Promise<readonly Surveyed[]> {
  const [all, jobs] = [Object.entries(project.services), awaitedJobsOf(project)];
  const imageOf = ({ image, build }: ComposeService): string => JSON.stringify(build ?? image);
  const surveyed = all.map(async ([name, service]): Promise<Surveyed> => {
    const { ports = [], expose = [], depends_on: needed = {}, healthcheck } = service;
    const declared = [
      ...ports.flatMap(({ target, protocol }) => portsIn(`${target}/${protocol}`, 'published')),
      ...expose.flatMap((port) => portsIn(String(port), 'exposed')),
    ];
    // A worker often runs the image of the web server, with another command.
    const isWorker =
      declared.length === 0 &&
      Boolean(service['command']) &&
      all.some(([other, one]) => other !== name && imageOf(one) === imageOf(service));
    const found = isWorker ? [] : (await exposedBy(service)).flatMap((port) => portsIn(port, 'found'));
    const test = healthcheck?.disable === true ? [] : (healthcheck?.test ?? []);
    const health = commandOf(test.map((word) => word.replaceAll('$$', '$')));
    return {
      name,
      service,
      health,
      replicas: service.scale ?? service.deploy?.replicas ?? 1,
      ports: distinct([...declared, ...found]).map((port) => ({ ...port, probe: guessFor(port, health) })),
      calls: Object.keys(needed),
    };
  });
  return (await Promise.all(surveyed)).filter(
    ({ name, replicas, service }) => !jobs.has(name) && replicas > 0 && service.network_mode !== 'none',
  );
}

/** Only its name says so. */
export function looksLikeJob({ name, ports, service }: Surveyed): boolean {
  const isKeptRunning = service.restart === 'always' || service.restart === 'unless-stopped';
  return JOB.test(name) && !isKeptRunning && ports.every(({ source }) => source === 'found');
}

/** The port that users most likely talk to. null: no service has a port */
export function frontOf(services: readonly Surveyed[]): { service: Surveyed; port: Port } | null {
  const ranked = services.flatMap((service) => {
    const behind = reachedFrom(service, services).length - 1;
    const isTool = TOOL.test(`${service.name} ${service.service.image}`);
    return (service.service.network_mode === undefined ? service.ports : []).map((port) => {
      const { http, ok } = port.probe ?? {};
      const points = (port.source === 'published' ? 3 : 0) + (http ? 2 : 0) + (behind > 0 ? 2 : 0);
      const usual = [...HTTP, ...HTTPS, port.number].indexOf(port.number);
      // The first difference decides, and less is better.
      const rank = [port.isUdp, isTool, -points, -behind, port.probe === undefined, ok === '^4', usual];
      return { service, port, rank: rank.map(Number) };
    });
  });
  const order = (a: readonly number[], b: readonly number[]): number =>
    a.map((one, i) => one - (b[i] ?? 0)).find(Boolean) ?? 0;
  return ranked.toSorted((a, b) => order(a.rank, b.rank))[0] ?? null;
}

/** @returns the service and all that it calls, directly or not; the nearest first */
export function reachedFrom(start: Surveyed, services: readonly Surveyed[]): readonly Surveyed[] {
  const reached = new Set([start]);
  for (const { calls } of reached) for (const one of services) if (calls.includes(one.name)) reached.add(one);
  return [...reached];
}

/** The request that a health check sends to this port over HTTP, if any. */
export function requestIn(health: Surveyed['health'], port: number): Question | undefined {
  const text = health?.join(' ') ?? '';
  const url = /(?:(https?):\/\/[\w.-]+|localhost|127\.0\.0\.1)(?::(\d+))?(\/[\w./-]*)?/.exec(text) ?? [];
  const [, scheme, number = scheme === 'https' ? 443 : 80, where = '/'] = url;
  const isHttp = url.length > 0 && (scheme !== undefined || /curl|wget/.test(text));
  if (!isHttp || Number(number) !== port) return undefined;
  return { http: `GET ${where}`, ...(scheme === 'https' && { tls: 'insecure' }) };
}

/** Keeps the first of each. */
export function distinct(ports: readonly Port[]): readonly Port[] {
  return ports.filter((port, i) => ports.findIndex((other) => isSame(port, other)) === i);
}

export function isSame(a: Pick<Port, 'number' | 'isUdp'>, b: Port): boolean {
  return a.number === b.number && a.isUdp === b.isUdp;
}

/** @param text `80`, `53/udp`, or a range, of which the first port counts */
function portsIn(text: string, source: Port['source']): readonly Port[] {
  const number = Number.parseInt(text, 10);
  return number > 0 ? [{ number, isUdp: text.endsWith('/udp'), source }] : [];
}

function guessFor({ number, isUdp }: Port, health: Surveyed['health']): Question | undefined {
  if (isUdp) return undefined;
  const page = { http: 'GET /', ok: '^[234]' };
  if (number === 6379) return PING;
  const usual = HTTPS.includes(number) ? ({ ...page, tls: 'insecure' } as const) : undefined;
  return requestIn(health, number) ?? (HTTP.includes(number) ? page : usual);
}

/** Pulls and builds nothing, and works without an engine. */
async function portsOfImage({ image = '', build }: ComposeService): Promise<readonly string[]> {
  if (build === undefined) {
    const engine = await connectEngine().catch(() => null);
    return (engine && (await inspectImage(engine, image))?.ports) ?? [];
  }
  const file = path.resolve(build.context ?? '.', build.dockerfile ?? 'Dockerfile');
  const lines = existsSync(file) ? readFileSync(file, 'utf8').matchAll(/^EXPOSE +(.*)$/gim) : [];
  return Array.from(lines, ([, ports = '']) => ports.trim().split(/ +/)).flat();
}
