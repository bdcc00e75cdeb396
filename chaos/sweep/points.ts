/** The points of a project. A point is a kind of message on a link, a system call on a file, or a service. */
import { z } from 'zod';
import type { FileCall } from '../core/cluster.ts';
import { TEST } from '../core/link.ts';
import type { LinkEnds, Request } from '../core/link.ts';
import type { Layout } from '../core/scenario/scenario.ts';

export const Point = z.strictObject({
  kind: z.enum(['message', 'syscall', 'service']),
  /** like `api → db: insert into orders` */
  name: z.string(),
  /** the service or node that its faults name */
  victim: z.string(),
  /** the fields of a step that aim at it */
  aim: z.record(z.string(), z.unknown()),
});
export type Point = z.infer<typeof Point>;

/** `isFresh`: it came after the lab had closed all connections. */
export type Heard = LinkEnds & Request & { readonly isFresh: boolean };

/** A kind of message is named by so many words. */
const WORDS = 3;
/** Names end up in files that are committed. So they end at such a word, and show only the start of a hash or token. */
const BEFORE_SECRET = /^(auth|pass|secret|token|login)/i;
const HASH_SHOWN = 6;
/** A handshake has at most so many requests. */
const HANDSHAKE_MAX = 8;
/** Under TLS, every size is a kind. The most frequent ones are kept. */
const KINDS_MAX = 24;
/** Ids and counters vary the size of encrypted messages. One that was heard less often will hardly recur. */
const SIZE_HEARD_MIN = 3;
const HTTP = /^([A-Z]+ \/[^\s?]*)\S* HTTP\/1/;

/** Replicas are alike, so the first stands for its service. */
export function servicePoints({ services }: Layout): readonly Point[] {
  return Array.from(services, ([name, [victim = name]]) => ({ kind: 'service', name, victim, aim: {} }));
}

export function syscallPoints(victim: string, calls: readonly FileCall[]): readonly Point[] {
  return calls.map((aim) => ({
    kind: 'syscall',
    name: `${victim}: ${aim.call} ${aim.file}`,
    victim,
    aim: { ...aim },
  }));
}

/** @returns also how many rare kinds it has left out */
export function messagePoints(
  heard: readonly Heard[],
  { services }: Layout,
): { points: readonly Point[]; omitted: number } {
  const serviceOf = (node: string): string =>
    [...services].find(([, own]) => own.includes(node))?.[0] ?? node;
  const isOfWorkload = ({ from, text }: Heard): boolean => from === TEST && HTTP.test(text);
  // The workload's own HTTP client is not what is tested, unless nothing else talks.
  const own = heard.every(isOfWorkload) ? heard : heard.filter((one) => !isOfWorkload(one));
  const known = own.filter(({ from }) => from === TEST || services.has(serviceOf(from)));
  const links = Map.groupBy(known, ({ from, to, role }) => `${serviceOf(from)} ${serviceOf(to)} ${role}`);
  let omitted = 0;
  const points = [...links].flatMap(([ends, messages]) => {
    const [from = '', victim = '', role = ''] = ends.split(' ');
    const hasRoles = [...links.keys()].some(
      (other) => other !== ends && other.startsWith(`${from} ${victim} `),
    );
    const kinds = kindsOf(messages);
    const kept = kinds.filter(({ isRare }) => !isRare).slice(0, KINDS_MAX);
    omitted += kinds.length - kept.length;
    return kept.map(({ name, aim }): Point => ({
      kind: 'message',
      name: `${from} → ${victim}${hasRoles ? `:${role}` : ''}: ${name}`,
      victim,
      aim: { from, ...(hasRoles && { ports: [role] }), ...aim },
    }));
  });
  return { points, omitted };
}

/** Like `GET /v1/orders/*`; null unless it is a request of HTTP. */
function routeOf({ text }: Heard): string | null {
  return HTTP.exec(text)?.[1]?.replaceAll(/(?<=\/)(?!v\d+(?:\/|$))[^/]*(?:\d|redacted)[^/]*/g, '*') ?? null;
}

/** The kinds of message on one link, the most frequent first. */
function kindsOf(
  messages: readonly Heard[],
): readonly (Pick<Point, 'name' | 'aim'> & { isRare?: boolean })[] {
  const counts = new Map<string, number>();
  for (const { text } of messages)
    for (const token of new Set(text.match(/\w+/g))) counts.set(token, (counts.get(token) ?? 0) + 1);
  const wordsOf = ({ text }: Heard): readonly string[] => {
    const isText = text.replaceAll(/[\s -~\0]/g, '').length < text.length / 4;
    // Ids have digits, but so has a hash that names a script. Encrypted data has letters by chance.
    const isWord = (token: string): boolean =>
      /\d/.test(token)
        ? token.length >= 32 && (counts.get(token) ?? 0) > 1
        : token.length > 2 && token !== 'redacted' && (isText || (counts.get(token) ?? 0) > 2);
    const words = (text.match(/\w+/g) ?? []).filter(isWord).slice(0, WORDS);
    return words
      .slice(0, words.findIndex((word) => BEFORE_SECRET.test(word)) + 1 || WORDS)
      .map((word) => (/\d/.test(word) ? word.slice(0, HASH_SHOWN) : word));
  };
  const nameOf = (one: Heard): string =>
    routeOf(one) ??
    (wordsOf(one)
      .map((word) => word.slice(0, 20))
      .join(' ') ||
      `${one.bytes} bytes`);
  const isEarly = ({ index }: Heard): boolean => index < HANDSHAKE_MAX;
  const hasLongConnections = !messages.every(isEarly);
  const kinds = [...Map.groupBy(messages, nameOf)].toSorted(([, a], [, b]) => b.length - a.length);
  // A client that pipelines sends some kinds in one piece. That is no kind of its own.
  const isKind = (words: readonly string[], isStart = false): boolean =>
    kinds.some(([name]) => (isStart ? name.split(' ')[0] : name) === words.join(' '));
  return kinds.flatMap(([name, own]) => {
    const [first] = own;
    const isHandshake = own.every(isEarly) && (hasLongConnections || own.every(({ isFresh }) => isFresh));
    if (first === undefined || (!isHandshake && own.every(({ isFresh }) => isFresh))) return [];
    const named = (aim: object) =>
      isHandshake ? { name: `${name} (handshake)`, aim: { ...aim, fresh: true } } : { name, aim: { ...aim } };
    if (routeOf(first) !== null) return named({ http: name });
    const words = wordsOf(first);
    if (words.length === 0)
      return { ...named({ bytes: first.bytes }), isRare: !isHandshake && own.length < SIZE_HEARD_MIN };
    if (words.some((_, i) => isKind(words.slice(0, i)) && isKind(words.slice(i, i + 1), true))) return [];
    const [plain, strict] = [
      words.join('.*'),
      words.map((word) => `\\b${word}${word.length === HASH_SHOWN ? '' : '\\b'}`).join('.*'),
    ];
    const isExact = messages.every(
      ({ text }) => RegExp(plain, 's').test(text) === RegExp(strict, 's').test(text),
    );
    return named({ match: isExact ? plain : strict });
  });
}
