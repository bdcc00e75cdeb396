/**
 * Groups the recorded requests of a link into message types, which a sweep (see ../sweep.ts) uses as fault points. If
 * the proxy knows the protocol, a type is the name that the protocol gives a request. Other requests are grouped by
 * their first words, or else by their size.
 *
 * The names and the matchers go into shared reports and generated tests. A path or a message of an unknown protocol may
 * have a value in any place, so only its plain words are shown. Other words are masked, and matched by their length.
 */
import { crc32 } from 'node:zlib';
import type { ObservedRequest } from '../../compose/request-observer.ts';
import type { MessageDescription } from '../../core/link.ts';
import { createTagger } from '../../core/util/mask-tags.ts';
import type { MaskedWords } from '../../core/util/mask-tags.ts';
import { isPlainName, mask, MASK_CHARACTER, maskRoute } from '../../core/util/plain-words.ts';
import { SERVER_ERRORS } from '../../core/wire-protocol.ts';
import type { ServerError } from '../../core/wire-protocol.ts';

/** A request that a proxy has recorded. */
export type RecordedRequest = ObservedRequest & {
  /** A hash of the whole request, of which `text` has only the beginning. */
  readonly fingerprint: number;
  /** When the request was recorded, on the clock of `performance.now`. */
  readonly at: number;
  /** Whether the request was recorded after the lab had closed all connections to provoke new handshakes. */
  readonly isAfterReconnect: boolean;
  /** Whether the workload had no open call when the request was sent. */
  readonly isBetweenCalls: boolean;
  /** The names of the fields of a writing HTTP request, if the lab can copy that request. */
  readonly fields?: MaskedWords | undefined;
  /** What such a request asks for, if its route serves several operations. It is one of the `fields`. */
  readonly operation?: string | undefined;
};

/** The options of a link fault that select the messages of one type. */
type MessageMatcher =
  | { readonly request: string }
  | { readonly http: string }
  | { readonly bytes: number }
  | { readonly match: string }
  | Readonly<Record<never, never>>;

export interface MessageType {
  readonly name: string;
  readonly matcher: MessageMatcher;
  readonly requests: readonly RecordedRequest[];
  /** Whether such a message changes data, or commits a transaction. */
  readonly isWrite: boolean;
  /** The errors that are worth injecting. */
  readonly errors: readonly ServerError[];
  /** Whether these messages occur mainly on new connections. */
  readonly isHandshake: boolean;
  /** Whether such a message is unlikely to occur again, so that a trial would wait for it in vain. */
  readonly isRare: boolean;
  /** Whether these requests get a response. A notification or a goodbye gets none. */
  readonly hasResponse: boolean;
  /** Whether such a response was seen to end. */
  readonly hasCompleteResponse: boolean;
  /** The readable text of one such request, or null if it has none or may contain a secret. */
  readonly example: string | null;
  /** Hashes of the forms that these requests have, without their values. Only statements of SQL have such forms. */
  readonly shapes: readonly string[];
}

/**
 * For each token (a sequence of letters, digits and underscores), how many requests contain it, and on which
 * connections. A token that is suitable for naming a message type is called a word.
 */
type TokenCounts = ReadonlyMap<string, { requestCount: number; readonly connections: Set<string> }>;

/** A word of a request in an unknown protocol. */
interface Word {
  /** The word or its mask, as the name of a message type shows it. */
  readonly label: string;
  /** The source of a regular expression that matches the word. */
  readonly pattern: string;
}

/** A message type is named after at most this many of its first words. */
const MAX_WORDS_IN_NAME = 3;
const MAX_WORD_LENGTH_IN_NAME = 20;
const MIN_WORD_LENGTH = 3;
/** In binary data, a token counts as a word only if at least this many requests contain it. */
const MIN_BINARY_WORD_OCCURRENCES = 3;
/** A request counts as text if the share of its unprintable characters is smaller than this. */
const MAX_UNPRINTABLE_SHARE = 0.25;
const MIN_HASH_LENGTH = 32;
/** Matches a word that begins a login. What follows differs between users, and is no part of a type's name. */
const LOGIN_WORD_PATTERN = /^(auth|pass|secret|token|login)/i;
/** In a name, the mask of a hash has this length. */
const HASH_MASK_LENGTH = 6;
/** Matches a mail address, whose words are a value even if they are plain. */
const MAIL_ADDRESS_PATTERN = /[\w.+-]{1,64}@[\w.-]+/g;
/** Only this many requests at the start of a connection can belong to its handshake. */
const MAX_HANDSHAKE_REQUESTS = 8;
/** Matches a token that has a capital letter after a small one, as random Base64 text usually has. */
const MIXED_CASE_PATTERN = /[a-z].*[A-Z]|[A-Z]{2}.*[a-z]/;
/** Matches a text that may be Base64. Its slashes and plus signs split it into tokens, which may look like words. */
const BASE64_PATTERN = /[A-Za-z\d+/]{16,}/g;
const MAX_EXAMPLE_CHARS = 300;
/** Ids and counters vary the size of encrypted messages. A size that occurred less often is unlikely to recur. */
export const MIN_SIZE_OCCURRENCES = 3;
/** If a segment of otherwise equal paths has at least this many values, and none of them recurs, it is an id. */
const MIN_DISTINCT_IDS = 4;
/** A masked segment that fewer requests have may be a value, and gets no point of its own. */
const MIN_SEGMENT_OCCURRENCES = 2;
/** For reads, one error of a statement is enough, because they have no effect that a wrong retry could repeat. */
const ERRORS_FOR_READS = new Set<ServerError>(['cancelled', 'loading', 'too-many-connections']);

const COMMIT_NAMES = new Set(['COMMIT', 'EXEC', 'tx.commit']);
/** The tags of deliveries recur on each channel, which makes their acknowledgements look like polls. */
export const ACKNOWLEDGEMENT_NAME = 'basic.ack';
/** A message must have been sent this often before it counts as a poll. */
const MIN_POLL_COUNT = 3;
const FORMERLY_UNPARSED_PATTERN = /^(SMTP|AMQP|MongoDB)/;
/** This many requests of a type show all of its former names. */
const MAX_FORMERLY_NAMED = 20;

type ParsedRecording = RecordedRequest & { readonly message: MessageDescription };

/** Groups the requests of one link into message types. The writes come first, and then the most frequent types. */
export function listMessageTypes(requests: readonly RecordedRequest[]): readonly MessageType[] {
  const hasLongConnections = !requests.every(isEarlyInConnection);
  const unparsedRequests = requests.filter((request) => !isParsed(request));

  const types = [
    ...listParsedTypes(requests.filter(isParsed), hasLongConnections),
    ...listGuessedTypes(unparsedRequests, hasLongConnections),
  ];
  return types.toSorted((a, b) => Number(b.isWrite) - Number(a.isWrite));
}

/**
 * Groups the few requests of a link that the recording of the running project has not seen. A few requests in an
 * unknown protocol do not show which of their words recur, so they form a single type.
 */
export function listUnrecordedTypes(requests: readonly RecordedRequest[]): readonly MessageType[] {
  const parsedRequests = requests.filter(isParsed);
  if (parsedRequests.length > 0) return listMessageTypes(parsedRequests);
  return requests.length === 0 ? [] : [createCatchAllType(requests)];
}

/** Returns the type that stands for all requests of a link, which suits a link whose messages cannot be told apart. */
export function createCatchAllType(requests: readonly RecordedRequest[]): MessageType {
  return {
    name: 'any request',
    matcher: {},
    requests,
    isWrite: false,
    errors: [],
    isHandshake: false,
    isRare: false,
    ...describeResponses(requests),
    example: null,
    shapes: [],
  };
}

/**
 * Returns whether a service keeps sending the same message whatever the workload does, as a framework does that waits
 * for jobs.
 *
 * @param isFromWorker Whether the sender receives no requests, so that none of its messages belongs to a call.
 */
export function isPolling({ name, requests }: MessageType, isFromWorker: boolean): boolean {
  const isRepetitive = requests.length >= MIN_POLL_COUNT && 2 * countDistinct(requests) <= requests.length;
  if (!isRepetitive || COMMIT_NAMES.has(name) || name === ACKNOWLEDGEMENT_NAME) return false;
  return isFromWorker || 2 * requests.filter((request) => request.isBetweenCalls).length > requests.length;
}

/**
 * Returns a function that names the requests of a type as version 3.0 did if it could not parse their protocol. Stored
 * baselines have those names.
 */
export function createFormerNamer(
  linkRequests: readonly RecordedRequest[],
): (type: MessageType) => readonly string[] {
  const tokenCounts = countTokens(linkRequests);
  return ({ requests, matcher }) => {
    const message = requests[0]?.message;
    // An operation of AWS was known only by its route.
    if (message?.isHttp === true && 'request' in matcher) return ['POST /'];
    if (!FORMERLY_UNPARSED_PATTERN.test(message?.protocol ?? '')) return [];

    const names = requests
      .slice(0, MAX_FORMERLY_NAMED)
      .map((request) => computeTypeName(request, tokenCounts));
    // A single word is the name that the message still has, and its mask would match other words too.
    return [...new Set(names)]
      .filter((name) => name.includes(' '))
      .flatMap((name) => [name, `${name} (handshake)`]);
  };
}

/** Counts the requests that differ from each other. */
export function countDistinct(requests: readonly RecordedRequest[]): number {
  return new Set(requests.map((request) => request.fingerprint)).size;
}

function isParsed(request: RecordedRequest): request is ParsedRecording {
  return request.message !== undefined;
}

function listParsedTypes(
  requests: readonly ParsedRecording[],
  hasLongConnections: boolean,
): readonly MessageType[] {
  const routesByName = generalizeRoutes(requests.filter(({ message }) => message.isHttp));
  const groups = groupByFrequency(requests, ({ message }) => routesByName.get(message.name) ?? message.name);

  return groups.flatMap(([name, typeRequests]) => {
    const { message } = typeRequests[0] as ParsedRecording;
    const isHttp = routesByName.has(message.name) && /^[A-Z]+ \/\S*$/.test(name);
    // A read or a write is normal traffic even if it is always the first request of its connection.
    const isHandshake =
      message.kind === 'handshake' ||
      (message.kind === 'other' && looksLikeHandshake(typeRequests, hasLongConnections));
    const isOnlyAfterReconnect = typeRequests.every((request) => request.isAfterReconnect);
    // A type that needs a new connection is reached if the fault closes the open ones. Others may have been retries.
    if (isOnlyAfterReconnect && !isHandshake && !typeRequests.every(isEarlyInConnection)) return [];

    return {
      name,
      matcher: isHttp ? { http: name } : { request: name },
      requests: typeRequests,
      isWrite: message.kind === 'write' || COMMIT_NAMES.has(name),
      errors: listPromisingErrors(typeRequests),
      isHandshake: isHandshake || isOnlyAfterReconnect,
      isRare: false,
      ...describeResponses(typeRequests),
      example: message.example ?? (name.includes(MASK_CHARACTER) ? message.name : null),
      shapes: listShapes(typeRequests),
    };
  });
}

function listShapes(requests: readonly ParsedRecording[]): readonly string[] {
  const forms = new Set(requests.flatMap(({ message }) => message.example ?? []));
  return Array.from(forms, (form) => crc32(form).toString(16).padStart(8, '0')).toSorted();
}

/** Lists the errors that most requests of a type allow, without those that would only repeat another trial. */
function listPromisingErrors(requests: readonly ParsedRecording[]): readonly ServerError[] {
  const errors = SERVER_ERRORS.filter((error) => {
    const suitableRequests = requests.filter(({ message }) => message.errors.includes(error));
    return 2 * suitableRequests.length > requests.length;
  });

  if (requests[0]?.message.kind === 'read') return errors.filter((error) => ERRORS_FOR_READS.has(error));
  // Applications treat a serialization failure like a deadlock.
  return errors.includes('deadlock') ? errors.filter((error) => error !== 'serialization-failure') : errors;
}

/**
 * Maps the name of each HTTP request to its route. The proxy has already replaced the ids that have digits. This
 * function also replaces ids that consist of letters, and masks the segments that are not plain. Routes whose
 * masks are equal get tags.
 */
function generalizeRoutes(requests: readonly ParsedRecording[]): ReadonlyMap<string, string> {
  const listPatterns = (name: string): readonly string[] => {
    const segments = name.split('/');
    return segments.slice(1).map((_, index) => segments.with(index + 1, '*').join('/'));
  };
  const requestsByName = Map.groupBy(requests, ({ message }) => message.name);
  const uniqueNames = [...requestsByName]
    .filter(([, sameRequests]) => sameRequests.length === 1)
    .map(([name]) => name);
  const occurrencesByPattern = Map.groupBy(uniqueNames.flatMap(listPatterns), (pattern) => pattern);
  const isCommon = (pattern: string): boolean =>
    (occurrencesByPattern.get(pattern)?.length ?? 0) >= MIN_DISTINCT_IDS;

  const routes = Array.from(requestsByName, ([name, sameRequests]) => {
    // The path of a gRPC call has only the names of a service and a method.
    const isGrpc = /^content-type: application\/grpc/im.test(sameRequests[0]?.text ?? '');
    const route = (sameRequests.length === 1 ? listPatterns(name).find(isCommon) : undefined) ?? name;
    return {
      name,
      sameRequests,
      words: name.split('/'),
      labels: (isGrpc ? name : maskRoute(route)).split('/'),
    };
  });
  const addTags = createTagger(
    routes.flatMap((route) => route.sameRequests.map(() => route)),
    MIN_SEGMENT_OCCURRENCES,
  );
  return new Map(routes.map((route) => [route.name, addTags(route).join('/')]));
}

function listGuessedTypes(
  requests: readonly RecordedRequest[],
  hasLongConnections: boolean,
): readonly MessageType[] {
  const tokenCounts = countTokens(requests);
  const groups = groupByFrequency(requests, (request) => computeTypeName(request, tokenCounts));
  const typeNames = groups.map(([name]) => name);

  const types: MessageType[] = [];
  for (const [typeName, typeRequests] of groups) {
    const [sample] = typeRequests;
    if (sample === undefined) continue;

    const occursOnlyAfterReconnect = typeRequests.every((request) => request.isAfterReconnect);
    const isHandshake = looksLikeHandshake(typeRequests, hasLongConnections);
    // A type that appeared only after the forced reconnect, but is no handshake, is not normal traffic.
    if (occursOnlyAfterReconnect && !isHandshake) continue;

    const words = extractWords(sample, tokenCounts);
    const commonFields = {
      name: isHandshake ? `${typeName} (handshake)` : typeName,
      requests: typeRequests,
      isWrite: false,
      errors: [],
      shapes: [],
      isHandshake,
      isRare: false,
      ...describeResponses(typeRequests),
      example: null,
    };
    if (words.length === 0) {
      const isRare = !isHandshake && typeRequests.length < MIN_SIZE_OCCURRENCES;
      types.push({ ...commonFields, matcher: { bytes: sample.bytes }, isRare });
    } else if (!isPipelinedCombination(words, typeNames)) {
      const matchedWords = occursOnlyAfterReconnect ? findShortestPrefix(words, requests) : words;
      const matcher = { match: createMatchPattern(matchedWords, requests) };
      types.push({ ...commonFields, matcher, example: isHandshake ? null : findExample(sample) });
    }
  }
  return types;
}

function groupByFrequency<Request>(
  requests: readonly Request[],
  getName: (request: Request) => string,
): readonly (readonly [name: string, requests: readonly Request[]])[] {
  return [...Map.groupBy(requests, getName)].toSorted(([, a], [, b]) => b.length - a.length);
}

/**
 * A type is a handshake if it occurs only early in a connection. If all connections are short, that proves nothing. The
 * type must then also have appeared only after the lab forced a reconnect.
 */
function looksLikeHandshake(requests: readonly RecordedRequest[], hasLongConnections: boolean): boolean {
  const occursOnlyAfterReconnect = requests.every((request) => request.isAfterReconnect);
  return requests.every(isEarlyInConnection) && (hasLongConnections || occursOnlyAfterReconnect);
}

/** The recording may end before a response, so a few responses are enough. */
function describeResponses(
  requests: readonly RecordedRequest[],
): Pick<MessageType, 'hasResponse' | 'hasCompleteResponse'> {
  return {
    hasResponse: requests.some(({ response }) => response !== 'none'),
    hasCompleteResponse: requests.some(({ response }) => response === 'complete'),
  };
}

/** Returns whether a request came early enough on its connection to be part of a handshake. */
function isEarlyInConnection(request: RecordedRequest): boolean {
  return request.index < MAX_HANDSHAKE_REQUESTS;
}

function countTokens(requests: readonly RecordedRequest[]): TokenCounts {
  const counts = new Map<string, { requestCount: number; readonly connections: Set<string> }>();
  for (const { text, to, connection } of requests) {
    for (const token of new Set(text.match(/\w+/g))) {
      const count = counts.get(token) ?? { requestCount: 0, connections: new Set() };
      count.requestCount += 1;
      count.connections.add(`${to} ${connection}`);
      counts.set(token, count);
    }
  }
  return counts;
}

/** Returns the printable text of a request, such as a complete query. Returns null if it may contain a secret. */
function findExample({ text }: RecordedRequest): string | null {
  const tokens = text.match(/\w+/g) ?? [];
  if (tokens.some((token) => LOGIN_WORD_PATTERN.test(token))) return null;
  // Random text may be a token, or the proof of a password.
  if (listRandomTexts(text).some(hasDigit)) return null;
  return text
    .replaceAll(/[^!-~]+/g, ' ')
    .trim()
    .slice(0, MAX_EXAMPLE_CHARS);
}

/** Names the type of a request after its first words, or else after its size. */
function computeTypeName(request: RecordedRequest, tokenCounts: TokenCounts): string {
  const words = extractWords(request, tokenCounts);
  if (words.length === 0) return `${request.bytes} bytes`;
  return formatWords(words);
}

function formatWords(words: readonly Word[]): string {
  return words.map(({ label }) => label).join(' ');
}

/** Returns the first words of a request, such as `insert`, `into` and `orders`. Ids are left out. */
function extractWords(request: RecordedRequest, tokenCounts: TokenCounts): readonly Word[] {
  const { text } = request;
  // This removes white space, printable ASCII characters and zero bytes.
  const unprintableCharacters = text.replaceAll(/[\s -~\0]/g, '');
  const isText = unprintableCharacters.length < text.length * MAX_UNPRINTABLE_SHARE;
  const randomTexts = listRandomTexts(text);

  const isWord = (token: string): boolean => {
    const occurrences = tokenCounts.get(token)?.requestCount ?? 0;
    const connectionCount = tokenCounts.get(token)?.connections.size ?? 0;
    // A nonce of a login is random text that only one connection sends, at its start.
    const looksRandom =
      MIXED_CASE_PATTERN.test(token) ||
      hasDigit(token) ||
      randomTexts.some((random) => random.includes(token));
    const isOnlyInOneHandshake =
      isEarlyInConnection(request) && connectionCount === 1 && occurrences < MIN_BINARY_WORD_OCCURRENCES;
    if (looksRandom && isOnlyInOneHandshake) return false;
    // A token with digits is usually an id. The exception is a recurring hash, such as the name of a Redis script.
    if (hasDigit(token)) return token.length >= MIN_HASH_LENGTH && occurrences > 1;
    if (token.length < MIN_WORD_LENGTH) return false;
    // Encrypted data contains letters by chance, so a word in binary data must recur.
    return isText || occurrences >= MIN_BINARY_WORD_OCCURRENCES;
  };

  const tokens = text.match(/\w+/g) ?? [];
  const firstWords = tokens.filter(isWord).slice(0, MAX_WORDS_IN_NAME);
  const loginWordIndex = firstWords.findIndex((word) => LOGIN_WORD_PATTERN.test(word));
  const words = loginWordIndex === -1 ? firstWords : firstWords.slice(0, loginWordIndex + 1);

  const addressWords = new Set(text.match(MAIL_ADDRESS_PATTERN)?.join().match(/\w+/g));
  return words.map((word) => {
    const label = word.slice(0, MAX_WORD_LENGTH_IN_NAME);
    return isPlainName(word) && !addressWords.has(word) ? { label, pattern: word } : maskWord(word);
  });
}

function maskWord(word: string): Word {
  const isLong = word.length >= MAX_WORD_LENGTH_IN_NAME;
  return {
    label: mask(word.slice(0, hasDigit(word) ? HASH_MASK_LENGTH : MAX_WORD_LENGTH_IN_NAME)),
    pattern: isLong ? `\\b\\w{${MAX_WORD_LENGTH_IN_NAME},}\\b` : `\\b\\w{${word.length}}\\b`,
  };
}

/** Lists the parts of a text that look like random Base64. */
function listRandomTexts(text: string): readonly string[] {
  return (text.match(BASE64_PATTERN) ?? []).filter((candidate) => MIXED_CASE_PATTERN.test(candidate));
}

function hasDigit(token: string): boolean {
  return /\d/.test(token);
}

/**
 * Returns whether the words are the name of one message type, followed by the first word of another. A client that
 * pipelines its requests sends several messages in one piece, and such a combination is not a type of its own.
 */
function isPipelinedCombination(words: readonly Word[], typeNames: readonly string[]): boolean {
  return words.some(({ label }, index) => {
    // Equal masks do not show that two words are equal.
    if (label.includes(MASK_CHARACTER)) return false;

    const precedingWords = formatWords(words.slice(0, index));
    return typeNames.includes(precedingWords) && typeNames.some((name) => name.split(' ')[0] === label);
  });
}

/**
 * Returns the fewest first words that select the same requests as all words do. A client often sends the messages of a
 * handshake in a row, and it is chance whether the proxy receives them in one piece. The later words may thus belong to
 * a message that arrives separately the next time.
 */
function findShortestPrefix(
  words: readonly Word[],
  linkRequests: readonly RecordedRequest[],
): readonly Word[] {
  const countMatches = (prefix: readonly Word[]): number => {
    const pattern = RegExp(createMatchPattern(prefix, linkRequests), 's');
    return linkRequests.filter(({ text }) => pattern.test(text)).length;
  };
  const matchCount = countMatches(words);
  const prefixes = words.map((_, index) => words.slice(0, index + 1));
  return prefixes.find((prefix) => countMatches(prefix) === matchCount) ?? words;
}

/**
 * Returns a regular expression that matches the words in this order. Word boundaries make the expression harder to
 * read, so they are added only if they change which of the link's requests match.
 */
function createMatchPattern(words: readonly Word[], linkRequests: readonly RecordedRequest[]): string {
  const patterns = words.map(({ pattern }) => pattern);
  const simplePattern = patterns.join('.*');
  const strictPattern = patterns
    .map((pattern) => (pattern.startsWith('\\b') ? pattern : `\\b${pattern}\\b`))
    .join('.*');

  const areEquivalent = linkRequests.every(
    ({ text }) => RegExp(simplePattern, 's').test(text) === RegExp(strictPattern, 's').test(text),
  );
  return areEquivalent ? simplePattern : strictPattern;
}
