/**
 * Finds the request of the workload that has caused each effect. The services are unchanged and pass on no trace id, so
 * there are two kinds of evidence:
 *
 * - Words. An effect has values that come from its request, or from an earlier effect of that request, such as the id
 *   that a database has returned.
 * - Time. Some kinds of effect occur only while their sender handles a request. If only one is open, or only one whose
 *   route is known to cause the whole transaction, it is the cause.
 */
import { maskRoute } from '../../core/util/plain-words.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { MAX_NAME_CHARS } from './history.ts';
import type { LoggedEffect, LoggedRequest, TrafficLog } from './traffic-log.ts';

export interface AttributedEffect {
  readonly effect: LoggedEffect;
  /**
   * - `certain`: No other request fits.
   * - `likely`: Another request may be the cause too.
   * - `shared`: The effect counts for another request, but may serve this one too, as a batch does.
   */
  readonly link: 'certain' | 'likely' | 'shared';
}

/** A writing request with its effects, in their order. */
export interface Trace {
  readonly request: LoggedRequest;
  readonly effects: AttributedEffect[];
}

export interface Attribution {
  readonly traces: readonly Trace[];
  /** The effects that no request has caused, as far as the lab can tell. */
  readonly strays: readonly LoggedEffect[];
}

/** What the whole log shows about one kind of effect. */
interface KindFacts {
  /** How many effects of this kind have each word. */
  readonly countsByWord: ReadonlyMap<number, number>;
  readonly effectCount: number;
  /** Whether the kind occurs while its sender handles a request, and not later in a worker. */
  readonly isImmediate: boolean;
  /** Whether the kind is an update that differs only in times, so that the next one makes up for a missing one. */
  readonly isRefresh: boolean;
}

interface Match {
  readonly trace: Trace;
  readonly isCertain: boolean;
  /** The other requests that may be the cause, and that have no such effect yet. */
  readonly others?: readonly Trace[];
}

/** A word that more requests have does not single one out. */
const MAX_OWNERS = 8;
/** A word is a constant if more than half of a kind's effects have it, and at least this many. */
const MIN_CONSTANT_COUNT = 3;
/** A fault makes some requests finish their work after their client has left. */
const MIN_IMMEDIATE_SHARE = 0.75;

export function attributeEffects(log: Pick<TrafficLog, 'requests' | 'effects'>): Attribution {
  // Effects before the first request, such as those of a migration, say nothing about any request.
  const firstRequestAt = log.requests[0]?.startedAt ?? -Infinity;
  const effects = log.effects.filter(({ at }) => at >= firstRequestAt).toSorted((a, b) => a.at - b.at);
  const factsByKind = collectKindFacts(effects, log.requests);

  // The first pass shows which routes cause each kind, and that decides the doubtful cases of the second.
  const draft = new Attributor(log.requests, factsByKind, null).attribute(effects);
  return new Attributor(log.requests, factsByKind, listRoutesByKind(draft.traces, factsByKind)).attribute(
    effects,
  );
}

class Attributor {
  readonly #openRequests: OpenRequests;
  readonly #factsByKind: ReadonlyMap<string, KindFacts>;
  readonly #routesByKind: ReadonlyMap<string, ReadonlySet<string>> | null;
  readonly #tracesByRequest: ReadonlyMap<LoggedRequest, Trace>;
  /** For each word, the traces that have it, and whether a server has generated it for them. */
  readonly #ownersByWord = new Map<number, Map<Trace, boolean>>();

  constructor(
    requests: readonly LoggedRequest[],
    factsByKind: ReadonlyMap<string, KindFacts>,
    routesByKind: ReadonlyMap<string, ReadonlySet<string>> | null,
  ) {
    const writes = requests.filter(({ isWrite }) => isWrite);
    this.#tracesByRequest = new Map(writes.map((request) => [request, { request, effects: [] }]));
    this.#factsByKind = factsByKind;
    this.#routesByKind = routesByKind;
    this.#openRequests = new OpenRequests(requests, (request) => {
      const trace = this.#tracesByRequest.get(request);
      if (trace !== undefined) this.#addWords(trace, request);
    });
  }

  /** @param effects In the order of their times. */
  attribute(effects: readonly LoggedEffect[]): Attribution {
    const strays: LoggedEffect[] = [];
    for (const transaction of Map.groupBy(effects, ({ commit }) => commit).values()) {
      const isRefresh = ({ kind }: LoggedEffect): boolean => this.#factsByKind.get(kind)?.isRefresh === true;
      const kinds = [...new Set(transaction.flatMap((effect) => (isRefresh(effect) ? [] : effect.kind)))];
      const matches = transaction.map((effect) =>
        isRefresh(effect) ? null : this.#findCause(effect, kinds),
      );
      const certainTraces = new Set(
        matches.flatMap((match) => (match?.isCertain === true ? match.trace : [])),
      );
      const siblingMatch = certainTraces.size === 1 ? matches.find((match) => match?.isCertain) : null;

      for (const [index, effect] of transaction.entries()) {
        const match = isRefresh(effect) ? null : (siblingMatch ?? matches[index] ?? null);
        if (match === null) strays.push(effect);
        else this.#assign(effect, match);
      }
    }
    return { traces: [...this.#tracesByRequest.values()], strays };
  }

  /** @param transactionKinds The kinds of all effects that were committed together with this one. */
  #findCause(effect: LoggedEffect, transactionKinds: readonly string[]): Match | null {
    const openRequests = this.#openRequests.listAt(effect.at);
    const routes = this.#routesByKind?.get(effect.kind);
    const hasFailed = ({ request }: Trace): boolean => !request.isAccepted;
    const isUsualCause = ({ request }: Trace): boolean =>
      !isRefused(request) && (this.#routesByKind === null || routes?.has(request.route) === true);
    const words = this.#listTellingWords(effect);
    const strongWords = words.filter((word) => word > 0);

    if (this.#factsByKind.get(effect.kind)?.isImmediate === true) {
      const isOpen = ({ request }: Trace): boolean => openRequests.includes(request);
      if (this.#match(effect, strongWords, isOpen) !== null) return this.#match(effect, words, isOpen);
      const openMatch = this.#matchByTime(effect, words, transactionKinds, openRequests);

      // A timer may be finishing a request that has failed.
      const failedMatch = this.#match(effect, words, (trace) => hasFailed(trace) && !isOpen(trace));
      if (this.#match(effect, strongWords, (trace) => trace === failedMatch?.trace) !== null)
        return failedMatch;
      if (openMatch !== null && failedMatch !== null && lacksKind(failedMatch.trace, effect))
        return { ...openMatch, isCertain: false, others: [...(openMatch.others ?? []), failedMatch.trace] };
      if (openRequests.length > 0) return openMatch;
    }

    return (
      this.#match(effect, words, isUsualCause) ??
      this.#match(effect, strongWords, () => true) ??
      this.#match(effect, words, hasFailed)
    );
  }

  /** Weak words only choose the favourite among the open requests, because the ids of different tables coincide. */
  #matchByTime(
    effect: LoggedEffect,
    words: readonly number[],
    transactionKinds: readonly string[],
    openRequests: readonly LoggedRequest[],
  ): Match | null {
    const usualCauses = openRequests.filter(({ route }) =>
      transactionKinds.every((kind) => this.#routesByKind?.get(kind)?.has(route) === true),
    );
    const requests = usualCauses.length > 0 ? usualCauses : openRequests;
    const candidates = requests.flatMap((request) => this.#tracesByRequest.get(request) ?? []);
    const wordMatch = this.#match(effect, words, (trace) => candidates.includes(trace));
    const lacking = candidates.filter((candidate) => lacksKind(candidate, effect));

    const isExpected = requests.length === 1 || usualCauses.length > 0;
    const trace = wordMatch?.trace ?? (isExpected ? (lacking[0] ?? candidates[0]) : undefined);
    if (trace === undefined) return null;
    // Without a word, a further effect of the same kind may belong to an earlier request.
    const isCertain = requests.length === 1 && (wordMatch !== null || lacking.length > 0);
    return { trace, isCertain, others: lacking.filter((other) => other !== trace) };
  }

  /** Returns the words that may single out a request: the strong ones first, and then the rarest. */
  #listTellingWords({ kind, words }: LoggedEffect): readonly number[] {
    const { countsByWord, effectCount = 0 } = this.#factsByKind.get(kind) ?? {};
    const getCount = (word: number): number => countsByWord?.get(word) ?? 0;
    const isConstant = (word: number): boolean =>
      getCount(word) >= MIN_CONSTANT_COUNT && 2 * getCount(word) > effectCount;
    return words
      .filter((word) => !isConstant(word) && (this.#ownersByWord.get(word)?.size ?? Infinity) <= MAX_OWNERS)
      .toSorted((a, b) => Math.sign(b) - Math.sign(a) || getCount(a) - getCount(b));
  }

  /** Each word narrows the candidates, unless none of them has it. */
  #match(
    effect: LoggedEffect,
    words: readonly number[],
    isCandidate: (trace: Trace) => boolean,
  ): Match | null {
    let candidates: readonly Trace[] = [];
    for (const word of words) {
      const owners = this.#ownersByWord.get(word) ?? new Map<Trace, boolean>();
      const matching = (candidates.length > 0 ? candidates : [...owners.keys()]).filter(
        (trace) => owners.has(trace) && isCandidate(trace),
      );
      if (matching.length > 0) candidates = matching;
    }

    const latestFirst = candidates.toSorted((a, b) => b.request.startedAt - a.request.startedAt);
    const rivals = latestFirst.filter(({ request }) => request.route === latestFirst[0]?.request.route);
    // A small number is more likely the id of the row that one request has added than that of another's product.
    const generators = rivals.filter((rival) =>
      words.some((word) => this.#ownersByWord.get(word)?.get(rival)),
    );
    const favourites = generators.length > 0 ? generators : rivals;
    const lacking = rivals.filter((rival) => lacksKind(rival, effect));

    const trace = favourites.find((favourite) => lacking.includes(favourite)) ?? favourites[0];
    if (trace === undefined) return null;
    const others = lacking.filter((rival) => rival !== trace);
    // Later work names the row that its request has added, whereas a request's own statements name any row.
    const hasDoubt = others.length > 0 && this.#factsByKind.get(effect.kind)?.isImmediate === true;
    return { trace, others, isCertain: favourites.length === 1 && !hasDoubt };
  }

  #assign(effect: LoggedEffect, { trace, isCertain, others = [] }: Match): void {
    trace.effects.push({ effect, link: isCertain ? 'certain' : 'likely' });

    const words = this.#listTellingWords(effect);
    const servedTraces = words.flatMap((word) => {
      const owners = [...(this.#ownersByWord.get(word) ?? [])];
      return owners.flatMap(([owner, isGenerated]) =>
        isGenerated || (word > 0 && owners.length === 1) ? owner : [],
      );
    });
    const siblings = servedTraces.filter(({ request }) => request.route === trace.request.route);
    for (const other of new Set([...siblings, ...others])) {
      if (other !== trace) other.effects.push({ effect, link: 'shared' });
    }

    // The small numbers of a worker's own rows would be mistaken for the ids of other requests.
    const isImmediate = this.#factsByKind.get(effect.kind)?.isImmediate === true;
    const select = (all: readonly number[]): readonly number[] =>
      all.filter((word) => isImmediate || word > 0);
    this.#addWords(trace, { words: select(effect.words), returnedWords: select(effect.returnedWords) });
  }

  /** A server often returns what it was sent, so only the other words of a response count as generated. */
  #addWords(trace: Trace, { words, returnedWords }: Pick<LoggedRequest, 'words' | 'returnedWords'>): void {
    const getOwners = (word: number): Map<Trace, boolean> =>
      this.#ownersByWord.getOrInsertComputed(word, () => new Map());
    for (const word of words) getOwners(word).getOrInsert(trace, false);
    for (const word of returnedWords) getOwners(word).getOrInsert(trace, true);
  }
}

function isRefused({ status }: LoggedRequest): boolean {
  return status !== null && status >= 400 && status < 500;
}

function lacksKind({ effects }: Trace, { kind }: LoggedEffect): boolean {
  return effects.every(({ effect, link }) => effect.kind !== kind || link === 'shared');
}

/** Follows the requests forward in time. */
class OpenRequests {
  readonly #requests: readonly LoggedRequest[];
  readonly #onBegin: (request: LoggedRequest) => void;
  #begunCount = 0;
  #open: LoggedRequest[] = [];

  constructor(
    requests: readonly LoggedRequest[],
    onBegin: (request: LoggedRequest) => void = () => undefined,
  ) {
    this.#requests = requests;
    this.#onBegin = onBegin;
  }

  /** The time must not be earlier than that of the previous call. */
  listAt(time: number): readonly LoggedRequest[] {
    let next = this.#requests[this.#begunCount];
    for (; next !== undefined && next.startedAt <= time; next = this.#requests[++this.#begunCount]) {
      this.#open.push(next);
      this.#onBegin(next);
    }
    this.#open = this.#open.filter(({ endedAt }) => endedAt >= time);
    return this.#open;
  }
}

function collectKindFacts(
  effects: readonly LoggedEffect[],
  requests: readonly LoggedRequest[],
): ReadonlyMap<string, KindFacts> {
  const httpEffects = effects.filter(({ effect, name }) => effect === 'post' || isHttpName(name));
  const httpServices = new Set([...requests, ...httpEffects].map(({ to }) => to));
  const openRequests = new OpenRequests(requests);
  const immediateEffects = new Set(
    effects.filter(
      ({ from, at }) => openRequests.listAt(at).some(({ isWrite }) => isWrite) && httpServices.has(from),
    ),
  );

  const entries = Array.from(
    Map.groupBy(effects, ({ kind }) => kind),
    ([kind, sameEffects]) => {
      const countsByWord = new Map<number, number>();
      for (const word of sameEffects.flatMap(({ words }) => words))
        countsByWord.set(word, (countsByWord.get(word) ?? 0) + 1);

      const effectCount = sameEffects.length;
      const immediateCount = sameEffects.filter((effect) => immediateEffects.has(effect)).length;
      const isImmediate = immediateCount >= MIN_IMMEDIATE_SHARE * effectCount;
      const isRefresh =
        sameEffects[0]?.effect === 'update' &&
        effectCount >= MIN_CONSTANT_COUNT &&
        countsByWord.size > 0 &&
        countsByWord.values().every((count) => count === effectCount);
      return [kind, { countsByWord, effectCount, isImmediate, isRefresh }] as const;
    },
  );
  return new Map(entries);
}

/**
 * A route causes an immediate kind if it has certainly done so once. It causes a later kind if a good part of its
 * successful requests has it. A fault may have hit the others.
 */
function listRoutesByKind(
  traces: readonly Trace[],
  factsByKind: ReadonlyMap<string, KindFacts>,
): ReadonlyMap<string, ReadonlySet<string>> {
  const isImmediate = (kind: string): boolean => factsByKind.get(kind)?.isImmediate === true;
  const listKinds = ({ effects }: Trace): readonly string[] => [
    ...new Set(
      effects.flatMap(({ effect: { kind }, link }) => (link === 'certain' || !isImmediate(kind) ? kind : [])),
    ),
  ];
  const routesByKind = new Map<string, Set<string>>();
  const successfulTraces = traces.filter(({ request }) => request.status !== null && request.status < 400);
  for (const [route, sameTraces] of Map.groupBy(successfulTraces, ({ request }) => request.route)) {
    for (const [kind, occurrences] of Map.groupBy(sameTraces.flatMap(listKinds), (name) => name)) {
      if (isImmediate(kind) || 4 * occurrences.length >= sameTraces.length)
        routesByKind.getOrInsertComputed(kind, () => new Set()).add(route);
    }
  }
  return routesByKind;
}

/** The names of messages go into shared reports, and a route may contain a value. */
export function toSafeName(name: string, secrets: Secrets): string {
  return (isHttpName(name) ? maskRoute(secrets.maskInRoute(name)) : name).slice(0, MAX_NAME_CHARS);
}

function isHttpName(name: string): boolean {
  return /^[A-Z-]+ \//.test(name);
}
