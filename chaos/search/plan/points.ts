/**
 * Derives the fault points of a project from recordings of fault-free runs. A fault point is a place where a sweep (see
 * ../sweep.ts) injects faults: a type of message, a system call on a file, a service, the connections to a service, or
 * a step of a service's first start (./start-up-points.ts). ./message-types.ts groups the recorded requests into types.
 */
import { z } from 'zod';
import type { RecordedSyscall } from '../../core/cluster.ts';
import { TEST_PROCESS } from '../../core/link.ts';
import type { Layout } from '../../core/scenario/scenario.ts';
import { POINT_KINDS, POINT_TRAITS } from '../../core/variants.ts';
import type { PointTrait } from '../../core/variants.ts';
import { createRequestTest } from '../../faults/parts/request-filters.ts';
import {
  findService,
  formatLinkName,
  groupIntoLinks,
  isMock,
  isWorkloadHttpRequest,
  listProjectLinks,
} from './links.ts';
import type { Link } from './links.ts';
import {
  countDistinct,
  createCatchAllType,
  createFormerNamer,
  isPolling,
  listMessageTypes,
  MIN_SIZE_OCCURRENCES,
} from './message-types.ts';
import type { MessageType, RecordedRequest } from './message-types.ts';

export const FaultPoint = z.strictObject({
  kind: z.enum(POINT_KINDS),
  /** The name that reports show, such as `api → db: INSERT INTO orders`. */
  name: z.string(),
  /** The service or node into which the faults are injected. */
  victim: z.string(),
  /** The options of a scenario step that restrict a fault to this point, such as a pattern for the message. */
  aim: z.record(z.string(), z.unknown()),
  /** Decides which faults are worth trying at the point. */
  traits: z.array(z.enum(POINT_TRAITS)).readonly(),
  /** The names under which a baseline of version 3.0 may know the point. */
  formerNames: z.array(z.string()).readonly().optional(),
  /** The text of one recorded message, such as a complete query. Only reports show it. */
  example: z.string().optional(),
  /** Hashes of the forms of the point's requests, without any value. A new form makes the point count as changed. */
  shapes: z.array(z.string()).readonly().optional(),
});
export type FaultPoint = z.infer<typeof FaultPoint>;

/** Fault points, together with the number of further places that get no point. */
export interface PointSelection {
  readonly points: readonly FaultPoint[];
  readonly omittedCount: number;
}

type LinkMessageType = MessageType & { readonly isPolling: boolean };

/** What the points of one link need to know about the others. */
interface ProjectContext {
  readonly workloadRoutes: ReadonlySet<string>;
  readonly writesAfterCalls: ReadonlySet<RecordedRequest>;
  readonly layout: Layout;
}

/** The number of replicas of a service that get a point. Each further replica would cost a long trial. */
const MAX_REPLICAS = 3;
/** The name that SMTP gives to the content of a mail. */
const MAIL_NAME = 'message';
/** The name of AMQP's deliveries, which may be followed by that of an exchange. */
const DELIVERY_NAME = 'basic.deliver';
/** This many types of call on a link get the trial in which no response comes, which may take a minute. */
const MAX_MAIN_CALLS = 3;

/** Returns a point for each of the first few replicas of each service. Most faults hit only the first replica. */
export function listServicePoints(
  requests: readonly RecordedRequest[],
  layout: Layout,
): readonly FaultPoint[] {
  const links = listProjectLinks(requests, layout);
  const allLinks = groupIntoLinks(requests, layout);

  return [...layout.services].flatMap(([serviceName, replicas]) => {
    if (isMock(serviceName, layout)) return [];

    const httpTypes = allLinks
      .filter((link) => link.receiver === serviceName)
      .flatMap((link) => listTypes(link, allLinks))
      .filter((type) => 'http' in type.matcher);
    const servesCalls = httpTypes.length > 0 && !httpTypes.some((type) => type.isPolling);
    const isDeclaredDependency = replicas.some((node) => layout.dependencies?.includes(node) === true);
    const isDependency =
      replicas.length > 1 || isDeclaredDependency || links.some((link) => link.receiver === serviceName);
    const isConnected = isDependency || links.some((link) => link.sender === serviceName);

    return replicas.slice(0, MAX_REPLICAS).map((nodeName, index): FaultPoint => {
      const isFirst = index === 0;
      const traits = listTraits({
        'first-replica': isFirst,
        dependency: isFirst && isDependency,
        connected: isConnected,
        'serves-calls': servesCalls,
      });
      return { kind: 'service', name: nodeName, victim: nodeName, aim: {}, traits };
    });
  });
}

/** Returns a point for the connections to each service that receives requests. */
export function listLinkPoints(requests: readonly RecordedRequest[], layout: Layout): readonly FaultPoint[] {
  return createLinkPoints(listProjectLinks(requests, layout));
}

/**
 * Returns the points of the links whose closing may have broken the project, the most likely first. A link is likely
 * the cause if it has carried no request since. The workload's own connections come last.
 */
export function listClosedLinkPoints(
  requests: readonly RecordedRequest[],
  layout: Layout,
): readonly FaultPoint[] {
  const projectLinks = listProjectLinks(requests, layout);
  const isResumed = (link: Link): boolean => link.requests.some((request) => request.isAfterReconnect);
  const workloadLinks = groupIntoLinks(requests, layout).filter(
    ({ receiver }) => !projectLinks.some((link) => link.receiver === receiver),
  );

  const links = [
    ...projectLinks.toSorted((a, b) => Number(isResumed(a)) - Number(isResumed(b))),
    ...workloadLinks,
  ];
  return createLinkPoints(links).map((point) => ({
    ...point,
    traits: [...point.traits, 'failed-in-recording'],
  }));
}

function createLinkPoints(allLinks: readonly Link[]): readonly FaultPoint[] {
  const linksByReceiver = Map.groupBy(allLinks, (link) => link.receiver);

  return Array.from(linksByReceiver, ([receiver, links]): FaultPoint => {
    const senders = [...new Set(links.map((link) => link.sender))].toSorted();
    const internalLinks = links.filter((link) => link.sender !== TEST_PROCESS);
    const traits = listTraits({
      internal: internalLinks.length > 0,
      'read-only': internalLinks.some((link) =>
        link.requests.some(({ message }) => message?.errors.includes('read-only')),
      ),
    });
    return {
      kind: 'link',
      name: `${senders.join(', ')} → ${receiver}`,
      victim: receiver,
      aim: { from: senders },
      traits,
    };
  });
}

/** Returns a point for each of a node's system calls on files, unless the file gets a new name for each write. */
export function listSyscallPoints(nodeName: string, fileCalls: readonly RecordedSyscall[]): PointSelection {
  const stableCalls = fileCalls.filter((fileCall) => fileCall.hasStableName);
  const points = stableCalls.map(({ call, file }): FaultPoint => ({
    kind: 'syscall',
    name: `${nodeName}: ${call} ${file}`,
    victim: nodeName,
    aim: { call, file },
    traits: [],
  }));
  return { points, omittedCount: fileCalls.length - stableCalls.length };
}

/** Returns a point for each type of message on each link, unless the type is rare. The writes come first. */
export function listMessagePoints(requests: readonly RecordedRequest[], layout: Layout): PointSelection {
  // The workload's HTTP client is not part of the system under test. Its requests count only if there are no others.
  const projectLinks = listProjectLinks(requests, layout);
  const links = projectLinks.length > 0 ? projectLinks : groupIntoLinks(requests, layout);

  const allLinks = groupIntoLinks(requests, layout);
  const workloadRoutes = new Set(
    listMessageTypes(requests.filter(isWorkloadHttpRequest)).map(({ name }) => name),
  );
  const context = { workloadRoutes, writesAfterCalls: findWritesAfterCalls(links), layout };
  const points: FaultPoint[] = [];
  let omittedCount = 0;
  for (const link of links) {
    const allTypes = listTypes(link, allLinks);
    const types = allTypes.filter((type) => !type.isRare);
    omittedCount += allTypes.length - types.length;

    const hasNoOrdinaryType = allTypes.length > types.length && types.every((type) => type.isHandshake);
    if (hasNoOrdinaryType) types.push({ ...createCatchAllType(link.requests), isPolling: false });
    points.push(...createPointsOfLink(link, types, context));
  }

  const isWrite = (point: FaultPoint): boolean => point.traits.includes('write');
  return { points: points.toSorted((a, b) => Number(isWrite(b)) - Number(isWrite(a))), omittedCount };
}

function listTypes(link: Link, allLinks: readonly Link[]): readonly LinkMessageType[] {
  const isFromWorker =
    link.sender !== TEST_PROCESS && !allLinks.some(({ receiver }) => receiver === link.sender);
  return listMessageTypes(link.requests).map((type) => ({
    ...type,
    isPolling: isPolling(type, isFromWorker),
  }));
}

/** Returns the first write of a node after each of its mails and unsafe HTTP requests. */
function findWritesAfterCalls(links: readonly Link[]): ReadonlySet<RecordedRequest> {
  const isCall = (request: RecordedRequest | undefined): boolean =>
    request?.message?.isHttp === true || request?.message?.name === MAIL_NAME;
  const allWrites = links
    .flatMap(({ requests }) => requests)
    .filter(({ message }) => message?.kind === 'write')
    .toSorted((a, b) => a.at - b.at);
  const writesOfNodes = Map.groupBy(allWrites, ({ from }) => from).values();
  return new Set(writesOfNodes.flatMap((writes) => writes.filter((_, index) => isCall(writes[index - 1]))));
}

function createPointsOfLink(
  link: Link,
  types: readonly LinkMessageType[],
  { workloadRoutes, writesAfterCalls, layout }: ProjectContext,
): readonly FaultPoint[] {
  const awaitedTypes = types.filter(
    (type) => link.sender !== TEST_PROCESS && type.hasResponse && !type.isHandshake && !type.isPolling,
  );
  // The reads of a link usually share one timeout, so one slow response among them is enough.
  const mainRead = awaitedTypes.find((type) => !type.isWrite && type.requests[0]?.message?.kind !== 'other');
  // Each call may have a client of its own. The workload sees the timeouts of the calls that a service passes on.
  const mainCalls = types
    .filter(
      (type) => link.sender !== TEST_PROCESS && type.hasCompleteResponse && !workloadRoutes.has(type.name),
    )
    .filter((type) => isHttpType(type) || (type.isWrite && type.name === MAIL_NAME))
    .slice(0, MAX_MAIN_CALLS);

  const listFormerNames = createFormerNamer(link.requests);

  return types.map((type) => {
    const point = createMessagePoint(link, type, layout);
    const mayBeRepeated = type.isWrite || point.traits.includes('outside');
    const afterCallCount = type.requests.filter((request) => writesAfterCalls.has(request)).length;
    const traits = listTraits({
      polling: type.isPolling,
      'follows-call': 2 * afterCallCount > type.requests.length,
      'main-call': mainCalls.includes(type),
      'may-not-recur': mayNotRecur(type),
      'may-time-out': awaitedTypes.includes(type) && (mayBeRepeated || type === mainRead),
    });
    // The option `fresh` makes a fault close the open connections, so that the handshake occurs again.
    const freshOption = type.isHandshake ? { fresh: true } : {};
    // The loss of a refusal, such as that of a declined card, cannot cause a second charge.
    const { refused, accepted } = Object.groupBy(type.requests, ({ status = 0 }) =>
      status >= 400 ? 'refused' : 'accepted',
    );
    const acceptedOption =
      type.isWrite && refused !== undefined && accepted?.some(({ status }) => status !== undefined) === true
        ? { accepted: true }
        : {};
    const aim = { ...point.aim, ...freshOption, ...acceptedOption };
    const formerNames = listFormerNames(type).map((name) => `${formatLinkName(link)}: ${name}`);
    return {
      ...point,
      aim,
      traits: [...point.traits, ...traits],
      ...(formerNames.length > 0 ? { formerNames } : {}),
    };
  });
}

/** After a reconnection, a client may also repair what it was doing at that moment, such as an unacknowledged job. */
function mayNotRecur({ matcher, requests }: MessageType): boolean {
  if ('bytes' in matcher) return requests.length < MIN_SIZE_OCCURRENCES;
  return requests.every(
    ({ isAfterReconnect, message }) =>
      isAfterReconnect && message !== undefined && message.kind !== 'handshake',
  );
}

/** Lists the links with traffic that no protocol has parsed, such as `api → db`. */
export function listUnparsedLinks(requests: readonly RecordedRequest[], layout: Layout): readonly string[] {
  const unparsedLinks = listProjectLinks(requests, layout).filter((link) =>
    link.requests.some(({ message }) => message === undefined),
  );
  return unparsedLinks.map(formatLinkName);
}

/**
 * Lists the services whose first start is worth disturbing: those that connect to other services, and those that serve
 * the workload over HTTP. The others are usually databases, whose initialisation is not the project's own code.
 */
export function listApplicationServices(
  requests: readonly RecordedRequest[],
  layout: Layout,
): readonly string[] {
  const senders = listProjectLinks(requests, layout)
    .filter((link) => link.sender !== link.receiver)
    .map((link) => link.sender);
  const frontLinks = groupIntoLinks(requests.filter(isWorkloadHttpRequest), layout);
  const names = new Set([...senders, ...frontLinks.map((link) => link.receiver)]);
  return [...layout.services.keys()].filter((name) => names.has(name) && !isMock(name, layout));
}

/** Returns whether the request belongs to one of the points. In an unknown protocol, any point on its link counts. */
export function isCoveredByPoints(
  request: RecordedRequest,
  points: readonly FaultPoint[],
  layout: Layout,
): boolean {
  const [sender, receiver] = [request.from, request.to].map((nodeName) => findService(nodeName, layout));
  const name = request.message?.name;

  return points.some(({ kind, victim, aim }) => {
    if (kind !== 'message' || victim !== receiver || aim['from'] !== sender) return false;
    if (name === undefined || name === aim['request'] || name === aim['http']) return true;
    // A route may have wildcards and masks. The name is tested, because the recorded text may end within a long query.
    return 'http' in aim && createRequestTest(aim)({ ...request, text: `${name} HTTP/1.1\r\n` });
  });
}

/** Creates the point of a message type, with the traits that the messages themselves show. */
export function createMessagePoint(link: Link, type: MessageType, layout: Layout): FaultPoint {
  const { sender, receiver, portRole } = link;
  const portOption = portRole === null ? {} : { ports: [portRole] };
  // An error response to the workload's own request would test only the workload.
  const isFromWorkload = sender === TEST_PROCESS;
  const isHttp = isHttpType(type) && !isFromWorkload;
  const isOpaque = 'bytes' in type.matcher || Object.keys(type.matcher).length === 0;
  const traits = listTraits({
    response: type.hasResponse,
    'complete-response': type.hasCompleteResponse,
    http: isHttp,
    credentials: isHttp && type.requests.some(({ text }) => /^(authorization|[\w-]*api-?key):/im.test(text)),
    write: type.isWrite,
    delivery: !isFromWorkload && type.name.startsWith(DELIVERY_NAME),
    outside: !isFromWorkload && !type.isHandshake && (isHttp || isOpaque || isMock(receiver, layout)),
    distinct: !isOpaque && type.requests.length > 1 && countDistinct(type.requests) === type.requests.length,
  });

  return {
    kind: 'message',
    name: `${formatLinkName(link)}: ${type.name}`,
    victim: receiver,
    aim: { from: sender, ...portOption, ...type.matcher },
    traits: isFromWorkload ? traits : [...traits, ...type.errors],
    ...(type.example === null ? {} : { example: type.example }),
    ...(type.shapes.length === 0 ? {} : { shapes: type.shapes }),
  };
}

function isHttpType({ requests }: MessageType): boolean {
  return requests.some(({ message }) => message?.isHttp === true);
}

/** Lists the traits whose value is true. */
function listTraits(conditions: Readonly<Partial<Record<PointTrait, boolean>>>): readonly PointTrait[] {
  return POINT_TRAITS.filter((trait) => conditions[trait] === true);
}
