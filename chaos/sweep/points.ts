/**
 * Derives the fault points of a project from a recording of a fault-free run. A fault point is a place where a sweep
 * (see ./command.ts) injects faults: a type of message between two services, a system call on a file, or a service.
 *
 * The lab does not parse the project's protocols. It groups messages into types by their HTTP route, or else by their
 * first words, or else by their size.
 */
import { z } from 'zod';
import type { FileSyscall } from '../core/cluster.ts';
import { TEST_PROCESS } from '../core/link.ts';
import type { LinkEnds, ProxiedRequest } from '../core/link.ts';
import type { Layout } from '../core/scenario/scenario.ts';

export const FaultPoint = z.strictObject({
  kind: z.enum(['message', 'syscall', 'service']),
  /** The name that reports show, such as `api → db: insert into orders`. */
  name: z.string(),
  /** The service or node into which the faults are injected. */
  victim: z.string(),
  /** The options of a scenario step that restrict a fault to this point, such as a pattern for the message. */
  aim: z.record(z.string(), z.unknown()),
});
export type FaultPoint = z.infer<typeof FaultPoint>;

/** A request that a proxy has recorded. */
export type RecordedRequest = LinkEnds &
  ProxiedRequest & {
    /** Whether the request was recorded after the lab had closed all connections to provoke new handshakes. */
    readonly isAfterReconnect: boolean;
  };

/** The options of a link fault that select the messages of one type. */
type MessageMatcher = { readonly http: string } | { readonly bytes: number } | { readonly match: string };

interface MessageType {
  readonly name: string;
  readonly matcher: MessageMatcher;
  /** Whether these messages occur only at the start of a connection. */
  readonly isHandshake: boolean;
  /** Whether such a message is unlikely to occur again, so that a trial would wait for it in vain. */
  readonly isRare: boolean;
}

/**
 * For each token (a sequence of letters, digits and underscores), the number of requests that contain it. A token that
 * is suitable for naming a message type is called a word.
 */
type TokenCounts = ReadonlyMap<string, number>;

/** A message type is named after at most this many of its first words. */
const MAX_WORDS_IN_NAME = 3;
const MAX_WORD_LENGTH_IN_NAME = 20;
const MIN_WORD_LENGTH = 3;
/** In binary data, a token counts as a word only if at least this many requests contain it. */
const MIN_BINARY_WORD_OCCURRENCES = 3;
/** A request counts as text if the share of its unprintable characters is smaller than this. */
const MAX_UNPRINTABLE_SHARE = 0.25;
const MIN_HASH_LENGTH = 32;
/**
 * Matches a word that may be followed by a secret. A name ends at such a word, because names appear in generated files
 * that users commit.
 */
const SECRET_KEYWORD_PATTERN = /^(auth|pass|secret|token|login)/i;
/** A name shows only this many characters of a hash, because the hash might be an access token. */
const HASH_PREFIX_LENGTH = 6;
/** Only this many requests at the start of a connection can belong to its handshake. */
const MAX_HANDSHAKE_REQUESTS = 8;
/** Only the most frequent message types between two services are kept. TLS causes many types, one for each size. */
const MAX_MESSAGE_TYPES_PER_LINK = 24;
/** Ids and counters vary the size of encrypted messages. A size that occurred less often is unlikely to recur. */
const MIN_SIZE_OCCURRENCES = 3;
/** Matches the first line of an HTTP request, and captures the method and the path without the query. */
const HTTP_REQUEST_PATTERN = /^([A-Z]+ \/[^\s?]*)\S* HTTP\/1/;
/**
 * Matches a segment of a URL's path that is probably an id: it contains a digit, or `redacted`, which the lab puts in
 * place of a secret. A version such as `v1` does not match.
 */
const VARIABLE_SEGMENT_PATTERN = /(?<=\/)(?!v\d+(?:\/|$))[^/]*(?:\d|redacted)[^/]*/g;

/** Returns one point for each service. The replicas of a service are equivalent, so the point uses the first. */
export function listServicePoints({ services }: Layout): readonly FaultPoint[] {
  return Array.from(services, ([name, replicas]) => ({
    kind: 'service',
    name,
    victim: replicas[0] ?? name,
    aim: {},
  }));
}

/** Returns one point for each of a node's system calls on files. */
export function listSyscallPoints(
  nodeName: string,
  fileCalls: readonly FileSyscall[],
): readonly FaultPoint[] {
  return fileCalls.map((fileCall) => ({
    kind: 'syscall',
    name: `${nodeName}: ${fileCall.call} ${fileCall.file}`,
    victim: nodeName,
    aim: { ...fileCall },
  }));
}

/**
 * Returns one point for each type of message on each link. A link is the traffic from one service to one port of
 * another service.
 *
 * @returns The points, and the number of rare message types that got no point.
 */
export function listMessagePoints(
  requests: readonly RecordedRequest[],
  { services }: Layout,
): { points: readonly FaultPoint[]; omittedCount: number } {
  const getServiceName = (nodeName: string): string => {
    for (const [serviceName, replicas] of services) if (replicas.includes(nodeName)) return serviceName;
    return nodeName;
  };

  // The workload's HTTP client is not part of the system under test. Its requests count only if there are no others.
  const projectRequests = requests.filter((request) => !isWorkloadHttpRequest(request));
  const relevantRequests = projectRequests.length > 0 ? projectRequests : requests;
  const requestsWithKnownSender = relevantRequests.filter(
    ({ from }) => from === TEST_PROCESS || services.has(getServiceName(from)),
  );
  const requestsByLink = Map.groupBy(
    requestsWithKnownSender,
    ({ from, to, role }) => `${getServiceName(from)} ${getServiceName(to)} ${role}`,
  );

  const points: FaultPoint[] = [];
  let omittedCount = 0;
  for (const [linkKey, linkRequests] of requestsByLink) {
    // A point names the port only if the sender uses several ports of the receiver.
    const [sender = '', receiver = '', portRole = ''] = linkKey.split(' ');
    const usesSeveralPorts = [...requestsByLink.keys()].some(
      (otherKey) => otherKey !== linkKey && otherKey.startsWith(`${sender} ${receiver} `),
    );
    const portSuffix = usesSeveralPorts ? `:${portRole}` : '';
    const linkOptions = usesSeveralPorts ? { from: sender, ports: [portRole] } : { from: sender };

    const allTypes = listMessageTypes(linkRequests);
    const frequentTypes = allTypes.filter((type) => !type.isRare).slice(0, MAX_MESSAGE_TYPES_PER_LINK);
    omittedCount += allTypes.length - frequentTypes.length;

    for (const { name, matcher, isHandshake } of frequentTypes) {
      const label = isHandshake ? `${name} (handshake)` : name;
      // The option `fresh` makes a fault close the open connections, so that the handshake occurs again.
      const handshakeOptions = isHandshake ? { fresh: true } : {};
      points.push({
        kind: 'message',
        name: `${sender} → ${receiver}${portSuffix}: ${label}`,
        victim: receiver,
        aim: { ...linkOptions, ...matcher, ...handshakeOptions },
      });
    }
  }
  return { points, omittedCount };
}

function isWorkloadHttpRequest({ from, text }: RecordedRequest): boolean {
  return from === TEST_PROCESS && HTTP_REQUEST_PATTERN.test(text);
}

/** Groups the requests of one link into message types. The most frequent type comes first. */
function listMessageTypes(requests: readonly RecordedRequest[]): readonly MessageType[] {
  const tokenCounts = countTokens(requests);
  const requestsByType = Map.groupBy(requests, (request) => computeTypeName(request, tokenCounts));
  const typeNames = [...requestsByType.keys()];
  const groupsByFrequency = [...requestsByType].toSorted(([, a], [, b]) => b.length - a.length);
  const hasLongConnections = !requests.every(isEarlyInConnection);

  const types: MessageType[] = [];
  for (const [name, typeRequests] of groupsByFrequency) {
    const [sample] = typeRequests;
    if (sample === undefined) continue;

    // A type is a handshake if it occurs only early in a connection. If all connections are short, that proves nothing.
    // The type must then also have appeared only after the lab forced a reconnect.
    const occursOnlyAfterReconnect = typeRequests.every((request) => request.isAfterReconnect);
    const isHandshake =
      typeRequests.every(isEarlyInConnection) && (hasLongConnections || occursOnlyAfterReconnect);
    // A type that appeared only after the forced reconnect, but is no handshake, is not normal traffic.
    if (occursOnlyAfterReconnect && !isHandshake) continue;

    const words = extractWords(sample, tokenCounts);
    if (findHttpRoute(sample) !== null) {
      types.push({ name, matcher: { http: name }, isHandshake, isRare: false });
    } else if (words.length === 0) {
      const isRare = !isHandshake && typeRequests.length < MIN_SIZE_OCCURRENCES;
      types.push({ name, matcher: { bytes: sample.bytes }, isHandshake, isRare });
    } else if (!isPipelinedCombination(words, typeNames)) {
      types.push({
        name,
        matcher: { match: createMatchPattern(words, requests) },
        isHandshake,
        isRare: false,
      });
    }
  }
  return types;
}

/** Returns whether a request came early enough on its connection to be part of a handshake. */
function isEarlyInConnection(request: RecordedRequest): boolean {
  return request.index < MAX_HANDSHAKE_REQUESTS;
}

function countTokens(requests: readonly RecordedRequest[]): TokenCounts {
  const counts = new Map<string, number>();
  for (const { text } of requests) {
    const distinctTokens = new Set(text.match(/\w+/g));
    for (const token of distinctTokens) counts.set(token, (counts.get(token) ?? 0) + 1);
  }
  return counts;
}

/** Names the type of a request after its HTTP route, or else after its first words, or else after its size. */
function computeTypeName(request: RecordedRequest, tokenCounts: TokenCounts): string {
  const route = findHttpRoute(request);
  if (route !== null) return route;

  const words = extractWords(request, tokenCounts);
  if (words.length === 0) return `${request.bytes} bytes`;
  return words.map((word) => word.slice(0, MAX_WORD_LENGTH_IN_NAME)).join(' ');
}

/** Returns a route such as `GET /v1/orders/*`, with a wildcard for each id. Returns null for other protocols. */
function findHttpRoute({ text }: RecordedRequest): string | null {
  const methodAndPath = HTTP_REQUEST_PATTERN.exec(text)?.[1];
  if (methodAndPath === undefined) return null;
  return methodAndPath.replaceAll(VARIABLE_SEGMENT_PATTERN, '*');
}

/** Returns the first words of a request, such as `insert`, `into` and `orders`. Ids and secrets are left out. */
function extractWords({ text }: RecordedRequest, tokenCounts: TokenCounts): readonly string[] {
  // This removes white space, printable ASCII characters and zero bytes.
  const unprintableCharacters = text.replaceAll(/[\s -~\0]/g, '');
  const isText = unprintableCharacters.length < text.length * MAX_UNPRINTABLE_SHARE;

  const isWord = (token: string): boolean => {
    const occurrences = tokenCounts.get(token) ?? 0;
    // A token with digits is usually an id. The exception is a recurring hash, such as the name of a Redis script.
    if (hasDigit(token)) return token.length >= MIN_HASH_LENGTH && occurrences > 1;
    if (token.length < MIN_WORD_LENGTH || token === 'redacted') return false;
    // Encrypted data contains letters by chance, so a word in binary data must recur.
    return isText || occurrences >= MIN_BINARY_WORD_OCCURRENCES;
  };

  const tokens = text.match(/\w+/g) ?? [];
  const firstWords = tokens.filter(isWord).slice(0, MAX_WORDS_IN_NAME);
  const secretKeywordIndex = firstWords.findIndex((word) => SECRET_KEYWORD_PATTERN.test(word));
  const safeWords = secretKeywordIndex === -1 ? firstWords : firstWords.slice(0, secretKeywordIndex + 1);
  return safeWords.map((word) => (hasDigit(word) ? word.slice(0, HASH_PREFIX_LENGTH) : word));
}

function hasDigit(token: string): boolean {
  return /\d/.test(token);
}

/**
 * Returns whether the words are the name of one message type, followed by the first word of another. A client that
 * pipelines its requests sends several messages in one piece, and such a combination is not a type of its own.
 */
function isPipelinedCombination(words: readonly string[], typeNames: readonly string[]): boolean {
  return words.some((word, index) => {
    const precedingWords = words.slice(0, index).join(' ');
    return typeNames.includes(precedingWords) && typeNames.some((name) => name.split(' ')[0] === word);
  });
}

/**
 * Returns a regular expression that matches the words in this order. Word boundaries make the expression harder to
 * read, so they are added only if they change which of the link's requests match.
 */
function createMatchPattern(words: readonly string[], linkRequests: readonly RecordedRequest[]): string {
  const simplePattern = words.join('.*');
  const boundedWords = words.map((word) => {
    // A word of this length may be the prefix of a hash, which does not end at a word boundary.
    const endBoundary = word.length === HASH_PREFIX_LENGTH ? '' : '\\b';
    return `\\b${word}${endBoundary}`;
  });
  const strictPattern = boundedWords.join('.*');

  const areEquivalent = linkRequests.every(
    ({ text }) => RegExp(simplePattern, 's').test(text) === RegExp(strictPattern, 's').test(text),
  );
  return areEquivalent ? simplePattern : strictPattern;
}
