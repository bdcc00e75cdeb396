/** Derives the points of races from the recording: each writing HTTP request, and the pairs on one resource. */
import { TEST_PROCESS } from '../../core/link.ts';
import type { Layout } from '../../core/scenario/scenario.ts';
import { createTagger } from '../../core/util/mask-tags.ts';
import { countResourceSegments, listResourceSegments } from '../../workloads/races/http-copies.ts';
import { formatLinkName, groupIntoLinks, isMock, isWorkloadHttpRequest } from './links.ts';
import type { Link } from './links.ts';
import { listMessageTypes } from './message-types.ts';
import type { RecordedRequest } from './message-types.ts';
import type { FaultPoint } from './points.ts';

/** The successful requests of one route on one link. */
interface Route {
  readonly name: string;
  readonly requests: readonly RecordedRequest[];
}

/** A route or an operation with more sets of fields than this has arbitrary ones, and gets a single point. */
const MAX_FIELD_SETS = 4;
/** The number of pairs grows with the square of a resource's routes. */
const MAX_PAIRS_PER_ROUTE = 2;

export function listRacePoints(
  requests: readonly RecordedRequest[],
  layout: Layout,
): { readonly points: readonly FaultPoint[]; readonly omissions: readonly string[] } {
  if (layout.isUnconfined === true || (layout.realHosts ?? []).length > 0) {
    const omission =
      'races, because the project may call real hosts, where a copy of a request could take effect';
    return { points: [], omissions: [omission] };
  }

  const workloadRoutes = new Set(
    listMessageTypes(requests.filter(isWorkloadHttpRequest)).map(({ name }) => name),
  );
  const points: FaultPoint[] = [];
  const omissions: string[] = [];
  for (const link of groupIntoLinks(requests, layout).filter(({ receiver }) => !isMock(receiver, layout))) {
    // The copies of the workload's requests also travel over the links that pass those requests on.
    const routes = listWritingRoutes(link).filter(
      ({ name }) => link.sender === TEST_PROCESS || !workloadRoutes.has(name),
    );
    const { copyable = [], other = [] } = Object.groupBy(routes, (route) =>
      route.requests.some(({ fields }) => fields !== undefined) ? 'copyable' : 'other',
    );

    points.push(
      ...copyable.flatMap((route) => createCopyPoints(link, route)),
      ...createPairPoints(link, copyable),
    );
    for (const { name } of other)
      omissions.push(
        `races of [${formatLinkName(link)}, ${name}], which is binary, above 8 KiB, or not HTTP/1`,
      );
  }
  return { points, omissions };
}

function listWritingRoutes(link: Link): readonly Route[] {
  return listMessageTypes(link.requests)
    .filter(({ isWrite, matcher }) => isWrite && 'http' in matcher)
    .map(({ name, requests }) => ({
      name,
      requests: requests.filter(({ status = Infinity }) => status < 400),
    }))
    .filter(({ requests }) => requests.length > 0);
}

function createCopyPoints(link: Link, { name, requests }: Route): readonly FaultPoint[] {
  const addTags = createTagger(
    requests.flatMap(({ fields }) => fields ?? []),
    1,
  );
  const fieldSets = Map.groupBy(requests, ({ operation }) => operation)
    .values()
    .flatMap((sameRequests) => {
      const allLabels = sameRequests.flatMap(({ fields }) => fields ?? []).map(addTags);
      const sets = new Map(allLabels.map((labels) => [labels.join(', '), labels]));
      return sets.entries().take(sets.size <= MAX_FIELD_SETS ? sets.size : 1);
    })
    .toArray();
  const traits =
    link.sender === TEST_PROCESS ? (['copied', 'from-workload'] as const) : (['copied'] as const);
  if (fieldSets.length <= 1) return [{ ...createPoint(link, `${name} (copies)`, { http: name }), traits }];

  // One burst for each route is enough.
  return fieldSets
    .toSorted(([a], [b]) => a.localeCompare(b))
    .map(([text, fields], index) => ({
      ...createPoint(link, `${name} {${text}} (copies)`, { http: name, fields }),
      traits: index === 0 ? traits : ['copied'],
    }));
}

function createPairPoints(link: Link, routes: readonly Route[]): readonly FaultPoint[] {
  const sortedRoutes = routes.toSorted((a, b) => a.name.localeCompare(b.name));
  return sortedRoutes.flatMap((route, index) =>
    sortedRoutes
      .slice(index + 1)
      .filter((other) => countResourceSegments(route.name, other.name) > 0)
      .slice(0, MAX_PAIRS_PER_ROUTE)
      .map((other): FaultPoint => {
        // The race takes place at the earlier request, while both of them still make sense.
        const [first, second] = comesFirst(other, route) ? [other, route] : [route, other];
        const aim = { http: first.name, against: second.name };
        return { ...createPoint(link, `${route.name} and ${other.name}`, aim), traits: ['paired'] };
      }),
  );
}

/** Returns whether the recording has a resource that got a request of the first route before one of the second. */
function comesFirst(first: Route, second: Route): boolean {
  const segmentCount = countResourceSegments(first.name, second.name);
  const getResource = ({ text }: RecordedRequest): string =>
    listResourceSegments(text, segmentCount).join('/');
  const timesByResource = new Map(second.requests.map((request) => [getResource(request), request.at]));
  return first.requests.some(
    (request) => request.at < (timesByResource.get(getResource(request)) ?? -Infinity),
  );
}

function createPoint(link: Link, name: string, options: object): Omit<FaultPoint, 'traits'> {
  const { sender, receiver, portRole } = link;
  const aim = { from: sender, ...(portRole === null ? {} : { ports: [portRole] }), ...options };
  return { kind: 'race', name: `${formatLinkName(link)}: ${name}`, victim: receiver, aim };
}
