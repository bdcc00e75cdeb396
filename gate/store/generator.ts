/**
 * Random operations on a few hot keys. The kind, the nodes, `w`, the condition, the time-to-live, the size and the
 * credentials are drawn independently, so every combination occurs. The generator waits for no answer and expects
 * nothing: the model judges. Keys, numbers and times-to-live are generated (sim/generated-values.ts).
 *
 * Keys come in pairs, which a batch and a delete by prefix write together. After some writes a pair is retired, and
 * only read from then on. So the model's bounds stay sharp, and the final state has keys whose last write met a fault.
 *
 * @see https://github.com/etcd-io/etcd/tree/main/tests/robustness/traffic
 */
import { KEY_BYTES_MAX } from '../../node/http/schemas.ts';
import { drawNumberText, drawText, drawTtlMs, TTL_MAX_MS } from '../../sim/generated-values.ts';
import { waitForAll } from '../util/errors.ts';
import { pickOne } from '../util/random.ts';
import { HOT_PREFIX, LARGE_VALUE_SUFFIX, MAX_SIZE_VALUE_SUFFIX, NUMBER_SEPARATOR } from '../keys.ts';
import type { ClientDependencies } from '../loops.ts';
import type { Member, OtherCaller } from '../member.ts';
import { LATTICE_EVENTS } from '../observations.ts';
import { hasRight } from '../requests/callers.ts';
import type { Acks } from './calls.ts';
import type { Written } from './recorder.ts';

/** It outlives every run. */
export const LONG_TTL_MS = 30 * 86_400_000;

/** A value either expires within seconds or outlives the run, because the final reads need a state that is at rest. */
const TTL_RANGES_MS = { short: { min: 1, max: 2_000 }, long: { min: LONG_TTL_MS, max: TTL_MAX_MS } };

const HOT_PAIRS = 3;
/** The life of a pair is drawn between one write and this many. */
const WRITES_MAX = 40;
/** Open calls of one node with the same `w`. Those that wait for members hold up no others. */
const OPEN_MAX = 2;

type Weighted<T> = readonly (readonly [weight: number, choice: T])[];

// prettier-ignore
const CHOICES = {
  kind: [[30, 'put'], [7, 'delete'], [6, 'batch'], [2, 'delete-prefix'], [38, 'get'], [12, 'list'], [5, 'prove']],
  /** how many calls go to the key at once, each with its own node, kind and options */
  calls: [[80, 1], [14, 2], [6, 5]],
  w: [[60, 'none'], [18, 'majority'], [14, 'all'], [8, 'number']],
  condition: [[70, 'none'], [17, 'latest'], [5, 'any'], [8, 'absent']],
  ttl: [[78, null], [12, 'short'], [10, 'long']],
  value: [[60, ''], [30, NUMBER_SEPARATOR], [9, LARGE_VALUE_SUFFIX], [1, MAX_SIZE_VALUE_SUFFIX]],
  /** whether the call has any caller's token, and not the lab's own */
  isOtherCaller: [[90, false], [10, true]],
  /** whether a read goes to a pair of any age */
  isOld: [[85, false], [15, true]],
} as const satisfies Record<string, Weighted<unknown>>;

/** Two different keys, in the order of a listing. */
type KeyPair = readonly [string, string];

interface Pair {
  readonly number: number;
  writesLeft: number;
  /** the acknowledged puts, which conditions name */
  readonly puts: (Written & { readonly key: string })[];
}

export class Generator {
  readonly #modules: ClientDependencies;
  readonly #hot: Pair[];
  /** with their node and `w` */
  readonly #open = new Map<Promise<unknown>, string>();
  /** by the number of the pair */
  readonly #keys = new Map<number, KeyPair>();
  #pairs = 0;

  constructor(modules: ClientDependencies) {
    this.#modules = modules;
    this.#hot = Array.from({ length: HOT_PAIRS }, () => this.#newPair());
  }

  get hotKeys(): readonly string[] {
    return this.#hot.flatMap(({ number }) => this.#getKeys(number));
  }

  /** Starts the next calls. */
  step(): void {
    const { members, otherCallers, random } = this.#modules;
    const running = members.filter(({ node }) => node.state === 'running');
    const pair = pickOne(this.#hot, random);
    const side = random() < 0.5 ? 0 : 1;
    for (let left = running.length === 0 ? 0 : this.#draw(CHOICES.calls); left > 0; left -= 1) {
      const own = pickOne(running, random);
      const others = otherCallers.filter(({ node }) => node === own.node);
      const other = others.length > 0 && this.#draw(CHOICES.isOtherCaller) ? pickOne(others, random) : null;
      const member = other ?? own;
      const kind = this.#draw(CHOICES.kind);
      const w = kind === 'put' || kind === 'delete' || kind === 'batch' ? this.#drawAcks() : undefined;
      const queue = `${member.node.name} ${w}`;
      if ([...this.#open.values()].filter((one) => one === queue).length >= OPEN_MAX) continue;
      const isRead = kind === 'get' || kind === 'list' || kind === 'prove';
      const begun = isRead ? this.#read(kind, member, pair, side) : this.#write(kind, member, pair, side, w);
      const call = begun.then(
        (result) => other && this.#noteAccess(other, isRead ? 'read' : 'write', result),
      );
      this.#open.set(call, queue);
      // A call that has met a bug of the lab stays, so that `stop` throws its error.
      call.then(() => this.#open.delete(call)).catch(() => undefined);
    }
    if (pair.writesLeft <= 0) this.#hot[this.#hot.indexOf(pair)] = this.#newPair();
  }

  /** Resolves when every call has its outcome. */
  async stop(): Promise<void> {
    await waitForAll([...this.#open.keys()]);
  }

  /** The model judges every call that was served. This tells whether it should have been. */
  #noteAccess({ node, caller }: OtherCaller, verb: 'read' | 'write', result: unknown): void {
    if (hasRight(caller, `${verb}:${HOT_PREFIX}`) || result === 'info') return;
    const found = result === 'fail' ? 'refused' : 'served';
    const probe = {
      check: `${verb}-access`,
      what: `a ${verb} by ${caller.name}`,
      wanted: ['refused'],
      found,
    };
    this.#modules.history.add(LATTICE_EVENTS.probe.createOp(probe, node.name));
  }

  #read(kind: 'get' | 'list' | 'prove', member: Member, pair: Pair, side: 0 | 1): Promise<unknown> {
    const { recorder, random } = this.#modules;
    const number = this.#draw(CHOICES.isOld) ? Math.floor(random() * this.#pairs) : pair.number;
    if (kind !== 'list') return recorder[kind](member, this.#getKeys(number)[side]);
    const keys = [...this.#getKeys(number), ...this.#getKeys(number + 1)];
    const range = { start: prefixOf(number), end: prefixOf(number + 2), reverse: random() < 0.5 };
    return recorder.list(member, range, range.reverse ? keys.toReversed() : keys);
  }

  async #write(
    kind: 'put' | 'delete' | 'batch' | 'delete-prefix',
    member: Member,
    pair: Pair,
    side: 0 | 1,
    w: Acks | undefined,
  ): Promise<unknown> {
    const { recorder, random } = this.#modules;
    const keys = this.#getKeys(pair.number);
    const key = keys[side];
    const ending = this.#drawLabelEnding();
    const acks = w === undefined ? {} : { w };
    const ttlRange = this.#draw(CHOICES.ttl);
    const ttl = ttlRange === null ? {} : { ttlMs: drawTtlMs(random, TTL_RANGES_MS[ttlRange]) };
    const condition = this.#drawCondition(pair.puts.filter((one) => one.key === key));
    pair.writesLeft -= 1;
    switch (kind) {
      case 'put': {
        const written = await recorder.put(
          member,
          key,
          { ...acks, ...ttl, ...condition },
          recorder.label() + ending,
        );
        if (typeof written !== 'string') pair.puts.push({ ...written, key });
        return written;
      }
      case 'delete':
        return recorder.delete(member, key, { ...acks, ...condition });
      case 'batch': {
        const deleted = keys.filter(() => random() < 0.2);
        const kept = keys.filter((one) => !deleted.includes(one));
        return recorder.batch(member, kept, { ...acks, ...ttl, deleted, ending });
      }
      case 'delete-prefix':
        return recorder.deletePrefix(member, prefixOf(pair.number), keys);
    }
  }

  /** The ending of a label selects the value that the label stands for. */
  #drawLabelEnding(): string {
    const ending = this.#draw(CHOICES.value);
    return ending === NUMBER_SEPARATOR ? ending + drawNumberText(this.#modules.random) : ending;
  }

  /** The keys are drawn at their first use, which may be a listing that comes before the pair's first write. */
  #getKeys(pair: number): KeyPair {
    const keys = this.#keys.get(pair) ?? drawKeys(prefixOf(pair), this.#modules.random);
    this.#keys.set(pair, keys);
    return keys;
  }

  #drawAcks(): Acks | undefined {
    const { members, random } = this.#modules;
    const w = this.#draw(CHOICES.w);
    return w === 'none' ? undefined : w === 'number' ? 1 + Math.floor(random() * members.length) : w;
  }

  #drawCondition(puts: readonly Written[]): { readonly over?: Written | null } {
    const condition = this.#draw(CHOICES.condition);
    if (condition === 'none') return {};
    if (condition === 'absent' || puts.length === 0) return { over: null };
    return { over: pickOne(condition === 'latest' ? puts.slice(-1) : puts, this.#modules.random) };
  }

  #draw<Choices extends Weighted<unknown>>(choices: Choices): Choices[number][1] {
    const lots = choices.flatMap(([weight, choice]) => Array.from({ length: weight }, () => ({ choice })));
    return pickOne(lots, this.#modules.random).choice;
  }

  #newPair(): Pair {
    return {
      number: this.#pairs++,
      writesLeft: 1 + Math.floor(this.#modules.random() * WRITES_MAX),
      puts: [],
    };
  }
}

/** Sorts by number, and before the watch's own keys. */
function prefixOf(pair: number): string {
  return `${HOT_PREFIX}${String(pair).padStart(7, '0')}/`;
}

function drawKeys(prefix: string, random: () => number): KeyPair {
  const drawKey = (): string => prefix + drawText(random, KEY_BYTES_MAX - prefix.length);
  const first = drawKey();
  const second = drawKey();

  if (first === second) return [`${prefix}a`, `${prefix}b`];
  const isInOrder = Buffer.compare(Buffer.from(first), Buffer.from(second)) < 0;
  return isInOrder ? [first, second] : [second, first];
}
