/**
 * The model of the store. It turns every answer into reads of single keys, has the model of each key judge them
 * (key.ts), and names the property that a wrong answer breaks. It judges when the final reads begin: a fault is
 * recorded only after it has begun.
 */
import { isReserved } from '../../../node/protocol/state/reserved.ts';
import { TRIAL_KEYS } from '../cluster/trial-keys.ts';
import type { Violation } from '../../core/checker.ts';
import { FaultWindows } from '../checkers/windows.ts';
import type { FinalEntry, Found, HistoryLine, LineOf } from '../../core/history/line.ts';
import { isEnd, Writes } from '../checkers/operations.ts';
import type { End, Write } from '../checkers/operations.ts';
import { LEDGER_PREFIX, PAGE_SIZE } from '../keys.ts';
import { Faults } from './faults.ts';
import { CLOCK_AFTERMATH_MS, hasTtl, isOneRecord, KeyModel } from './key.ts';
import type { Anomaly, Read } from './key.ts';
import type { Property, Trial } from './properties.ts';

/** Each member has had its turn to end a value by then (ADR 59). */
const EXPIRY_LIMIT_MS = 10_000;
/** The engine may report the end of a node this much later. */
const DEATH_TOLD_MS = 5_000;
const VIOLATIONS_MAX = 1_000;

type Invoke = LineOf<'invoke'>;
type Place = Pick<Violation, 'at' | 'node'>;

export class StoreModel {
  readonly violations = new Map<Property, Violation[]>();
  /** how often each thing was judged */
  readonly trials = new Map<Trial, number>();
  readonly lostKeys = new Set<string>();
  /** the nodes without a final read */
  readonly unread: Set<string>;
  readonly #nodes: readonly string[];
  readonly #windows = new FaultWindows();
  readonly #writes = new Writes();
  readonly #open = new Map<number, Invoke>();
  readonly #keys = new Map<string, KeyModel>();
  /** in the order of their ends */
  readonly #reads: Read[] = [];
  readonly #deaths: LineOf<'died'>[] = [];
  /** batches of puts */
  readonly #batches: (readonly Write[])[] = [];
  /** checks of whole answers, for when all faults are known */
  readonly #later: ((faults: Faults) => void)[] = [];
  /** what the node that is being read has of each key */
  readonly #final = new Map<string, readonly string[]>();
  #faults: Faults | null = null;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.unread = new Set(nodes);
  }

  take(line: HistoryLine): void {
    this.#windows.take(line);
    this.#wrote(this.#writes.take(line));
    if (line.type === 'invoke') this.#open.set(line.op, line);
    if (line.type === 'died') this.#deaths.push(line);
    if (isEnd(line)) this.#ended(line);
    if (line.type === 'seen') {
      const model = this.#keys.get(line.key);
      for (const write of model?.writes ?? [])
        model?.saw(write, { ...line, invokedAt: line.at, endedAt: line.at });
    }
    if (line.type === 'entries') for (const entry of line.entries) this.#takeFinal(entry, line);
    if (line.type === 'final') this.#judgeFinal(line, this.judge());
  }

  /** Judges all that clients have done. Only the first call does anything. */
  judge(): Faults {
    if (this.#faults !== null) return this.#faults;
    const faults = new Faults(this.#nodes, this.#windows.all);
    this.#faults = faults;
    this.#wrote(this.#writes.unended());
    for (const read of this.#reads.splice(0)) {
      const model = this.#modelOf(read.key);
      this.#report(read, model.read(read, faults), faults);
      const isNewer = ({ write }: { write: Write }): boolean => model.replacedBy(write, faults).size > 0;
      if (read.values.length > 0 && model.knownAt(read, faults).some(isNewer)) this.#tried('overwrite');
    }
    for (const model of this.#keys.values())
      for (const write of model.writes) this.#judgeAnswer(write, model, faults);
    for (const check of this.#later) check(faults);
    return faults;
  }

  #wrote(writes: readonly Write[]): void {
    for (const write of writes) this.#modelOf(write.key).wrote(write);
    if (writes.length > 1 && writes.every(({ value }) => value !== null)) this.#batches.push(writes);
  }

  #ended(end: End): void {
    const invoke = this.#open.get(end.op);
    this.#open.delete(end.op);
    if (invoke === undefined) return;
    const moment = { node: end.node, invokedAt: invoke.at, endedAt: end.at };
    const read = (via: Read['via'], key: string, { values, conflict }: Found): void => {
      this.#reads.push({ ...moment, key, via, values: values.filter((value) => value !== null) });
      if (conflict !== values.length > 1)
        this.#object(
          'conflicts-surfaced',
          `the field conflict of ${key} on ${end.node} does not match its siblings`,
          end,
        );
    };
    if (invoke.f === 'watch') this.#later.push((faults) => this.#judgeWatch(invoke, end, faults));
    if (end.type !== 'ok') return;
    if ((invoke.f === 'read' || invoke.f === 'prove') && 'found' in end) read('get', invoke.key, end.found);
    if (invoke.f === 'list' && end.f === 'list') {
      const listed = new Map(end.listed);
      for (const key of invoke.keys) read('list', key, listed.get(key) ?? { values: [], conflict: false });
      this.#judgeListing(
        invoke.keys,
        end.listed.map(([key]) => key),
        end,
      );
    }
    if (invoke.f === 'watch' && end.f === 'watch') {
      const last = new Map(end.events);
      for (const key of new Set([...invoke.keys, ...last.keys()]))
        read('watch', key, { values: [last.get(key) ?? null], conflict: false });
    }
  }

  #judgeListing(range: readonly string[], listed: readonly string[], { node, at }: End): void {
    if (listed.length > PAGE_SIZE) this.#tried('pages');
    if (listed.join('\n') !== range.filter((key) => listed.includes(key)).join('\n'))
      this.#object(
        'listing',
        `${node} lists keys twice, out of order or outside the range: ${listed.join('; ')}`,
        { node, at },
      );
    // One page shows one moment.
    if (range.length <= PAGE_SIZE)
      this.#later.push((faults) => {
        const batch = this.#batches.find(([first]) => first?.key === range[0] && first?.node === node);
        if (batch?.length === range.length)
          this.#judgeBatch(batch, (key) => listed.includes(key), { node, at }, faults);
      });
  }

  /** Only for a batch whose keys nobody writes again. */
  #judgeBatch(batch: readonly Write[], has: (key: string) => boolean, place: Place, faults: Faults): void {
    const there = batch.find(({ key }) => has(key));
    if (there === undefined || faults.mayForget(there.node, there.invokedAt, there.endedAt, Infinity)) return;
    this.#tried('batch');
    const missing = batch.find(({ key }) => !has(key));
    if (missing !== undefined)
      this.#object(
        'batches',
        `${place.node ?? ''} has ${there.key}, but not ${missing.key} of the same batch`,
        place,
      );
  }

  /** A write that was answered before the next one was sent is an event of its own. */
  #judgeWatch({ keys, openedAt }: Extract<Invoke, { f: 'watch' }>, end: End, faults: Faults): void {
    const { node, at } = end;
    if (faults.isDisturbed(node, openedAt, at)) return;
    if (end.type !== 'ok' || end.f !== 'watch')
      return this.#object('watch', `a watch on ${node} never had the write of ${keys.at(-1) ?? ''}`, end);
    for (const key of keys) {
      const writes = this.#modelOf(key).writes.filter(({ outcome }) => outcome !== 'fail');
      if (
        !writes.every((write) => isOneRecord(write) && write.node === node && write.invokedAt >= end.liveAt)
      )
        continue;
      const text = (values: readonly (string | null)[]): string =>
        values.map((value) => value ?? 'delete').join(', ');
      const wanted = text(writes.map(({ value }) => value));
      const found = text(end.events.filter(([changed]) => changed === key).map(([, value]) => value));
      if (writes.length > 0) this.#tried('event');
      if (found !== wanted)
        this.#object('watch', `a watch on ${node} had [${found}] for ${key}, not [${wanted}]`, end);
    }
  }

  /** The answer to a write says something about the key too, and about the members. */
  #judgeAnswer(write: Write, model: KeyModel, faults: Faults): void {
    const { key, node, value, outcome, invokedAt, endedAt, call } = write;
    const { expects, status = 0, invalid } = call;
    const place = { node, at: invokedAt };
    const others = model.writes.filter(
      (one) => one !== write && one.outcome !== 'fail' && one.invokedAt <= endedAt,
    );
    const hadValue = others.some((one) => one.value !== null);
    const mayShow = (values: readonly string[]): boolean =>
      model.explain({ key, node, invokedAt, endedAt, via: 'get', values }, faults) === null;
    const judge = (property: Property, isRight: boolean, trial?: Trial): void => {
      if (trial !== undefined) this.#tried(trial);
      if (!isRight)
        this.#object(
          property,
          outcome === 'ok'
            ? `${node} accepted a write of ${key} that it had to refuse`
            : `${node} refused a write of ${key} that it had to accept`,
          place,
        );
    };

    if (invalid !== undefined) {
      const hasCrashed = this.#deaths.some(
        (one) => one.node === node && one.at > invokedAt && one.at < invokedAt + DEATH_TOLD_MS,
      );
      if (outcome === 'fail') this.#tried('bad-input');
      else if (status === 0 && hasCrashed) this.#object('bad-input', `${node} crashed on: ${invalid}`, place);
      else if (status > 0 && status <= 500 && !faults.isDisturbed(node, invokedAt, invokedAt))
        this.#object('bad-input', `${node} answered ${status}, and no 4xx problem, to: ${invalid}`, place);
    } else if (outcome === 'ok') {
      if (call.w !== undefined) this.#judgeAcks(write, call.w, faults);
      if (value === null && call.prefix === undefined) judge(call.isBatch ? 'batches' : 'deletes', hadValue);
      if (expects === null) judge('conditions', mayShow([]));
      if (typeof expects === 'string') {
        const isTaken = others.some(
          (one) => one.outcome === 'ok' && one.node === node && one.call.expects === expects,
        );
        judge(
          'conditions',
          mayShow([expects]) && (!isTaken || faults.destroyedCount(0, Infinity) > 0),
          'swap',
        );
      }
      const isConcurrent = (one: Write): boolean =>
        one.outcome === 'ok' &&
        !model.mayReplace(one, write, faults) &&
        !model.mayReplace(write, one, faults);
      if (others.some(isConcurrent)) this.#tried('conflict');
    } else if (status === 404 && outcome === 'fail') {
      if (call.isBatch) this.#tried('refused-batch');
      else judge('deletes', mayShow([]));
    } else if (status === 412) {
      const expected = model.knownAt(write, faults).find((one) => one.write.value === expects)?.write;
      const isAlone =
        expected !== undefined && others.length === 1 && isOneRecord(expected) && !hasTtl(expected);
      judge('conditions', expects === null ? hadValue : expects !== undefined && !isAlone, 'refused-swap');
    }
  }

  #judgeAcks(write: Write, w: 'majority' | 'all', faults: Faults): void {
    const { key, node, call, invokedAt: at } = write;
    const count = Math.min(call.acks ?? 0, faults.reachOf(write, write.endedAt).size);
    this.#tried(w);
    if (count < faults.needOf(write))
      this.#object(
        'write-acks',
        `${node} acknowledged ${key} with w=${w}, but at most ${count} members had it`,
        { node, at },
      );
  }

  #takeFinal({ key, records, listed }: FinalEntry, place: LineOf<'entries'>): void {
    if (isReserved(key) || key.startsWith(TRIAL_KEYS) || key.startsWith(LEDGER_PREFIX)) return;
    this.judge();
    const isDeleted = records.some(({ value, expiry }) => value === null && expiry !== true);
    if (
      isDeleted &&
      !this.#modelOf(key).writes.some(({ value, outcome }) => value === null && outcome !== 'fail')
    )
      this.#object('no-invented-values', `${place.node} has a delete of ${key} that no client made`, place);
    const [winner, ...losers] = records.map(({ value }) => value);
    if (
      listed.some(
        ({ values: [first, ...rest] }) => losers.includes(first ?? null) && rest.includes(winner ?? null),
      )
    )
      this.#object('conflicts-surfaced', `${place.node} shows a sibling of ${key} as the winner`, place);
    this.#modelOf(key);
    this.#final.set(
      key,
      // `slice` frees the spare places of the array.
      records.flatMap(({ value }) => value ?? []).slice(),
    );
  }

  #judgeFinal({ node, at }: LineOf<'final'>, faults: Faults): void {
    const isFirst = this.unread.size === this.#nodes.length;
    for (const [key, model] of this.#keys) {
      const values = this.#final.get(key) ?? [];
      const read: Read = { key, node, invokedAt: at, endedAt: at, via: 'final', values };
      this.#report(read, model.read(read, faults), faults);
      for (const write of new Set(model.surviving(faults).map((one) => one.write))) {
        const isShown = write.value !== null && values.includes(write.value);
        if (isFirst) this.#tried(write.value === null ? 'delete' : 'write');
        if (!hasTtl(write)) continue;
        const dueAt = write.endedAt + (write.call.ttlMs ?? 0);
        if (isFirst && model.writes.length === 1 && isShown === at < dueAt)
          this.#tried(isShown ? 'unexpired' : 'expired');
        const isOverdue = at > Math.max(dueAt, faults.endedAt) + EXPIRY_LIMIT_MS;
        if (isShown && isOverdue && !faults.hasWrongClock(write.invokedAt - CLOCK_AFTERMATH_MS, dueAt))
          this.#object(
            'expiry',
            `${node} still has ${key}, ${Math.round(at - dueAt)} ms after its time-to-live`,
            {
              node,
              at,
            },
          );
      }
    }
    for (const batch of this.#batches)
      if (batch.every(({ key }) => this.#modelOf(key).writes.length === 1))
        this.#judgeBatch(batch, (key) => this.#final.has(key), { node, at }, faults);
    this.#final.clear();
    this.unread.delete(node);
  }

  #report(read: Read, anomaly: Anomaly | null, faults: Faults): void {
    if (anomaly === null) return;
    if (read.via === 'final' && 'evidence' in anomaly) this.lostKeys.add(read.key);
    const what = `${READERS[read.via]} ${read.node} ${describe(read.key, anomaly)}`;
    this.#object(propertyOf(anomaly, read, faults), what, { node: read.node, at: read.endedAt });
  }

  #object(property: Property, what: string, { at, node }: Place): void {
    const violations = this.violations.get(property) ?? [];
    if (violations.length < VIOLATIONS_MAX)
      this.violations.set(property, [...violations, { what, at, node }]);
  }

  #tried(trial: Trial): void {
    this.trials.set(trial, (this.trials.get(trial) ?? 0) + 1);
  }

  #modelOf(key: string): KeyModel {
    const model = this.#keys.get(key) ?? new KeyModel();
    this.#keys.set(key, model);
    return model;
  }
}

const READERS = { get: 'a read on', list: 'a listing on', watch: 'a watch on', final: 'the final state of' };

function describe(key: string, anomaly: Anomaly): string {
  if (anomaly.kind === 'invented') return `has ${key} = ${anomaly.value}, which nobody wrote`;
  if (anomaly.kind === 'refused') return `has ${key} = ${anomaly.write.value ?? ''}, whose write was refused`;
  const { write, node, endedAt } = anomaly.evidence;
  const ms = Math.round(endedAt);
  if (anomaly.kind === 'missing') return `lacks ${key} = ${write.value ?? ''}, which ${node} had at ${ms} ms`;
  const successor = write.value === null ? 'delete' : 'replacement';
  return `has ${key} = ${anomaly.value}, although ${node} had its ${successor} at ${ms} ms`;
}

/** The most specific property that the anomaly breaks. */
function propertyOf(anomaly: Anomaly, read: Read, faults: Faults): Property {
  if (anomaly.kind === 'invented') return 'no-invented-values';
  if (anomaly.kind === 'refused') {
    const { invalid, isBatch, expects } = anomaly.write.call;
    if (invalid !== undefined) return 'bad-input';
    return isBatch ? 'batches' : expects === undefined ? 'no-invented-values' : 'conditions';
  }
  const { write, isPromised, invokedAt } = anomaly.evidence;
  const isMissing = anomaly.kind === 'missing';
  if (isPromised === true) return 'write-acks';
  if (read.via !== 'final' && faults.hasRestarted(read.node, invokedAt, read.endedAt)) return 'lost-writes';
  // A value is shown beside the write that had to resolve the conflict.
  const isUnresolved = !isMissing && write.value !== null && read.values.includes(write.value);
  if (isUnresolved || (isMissing && anomaly.isConflict)) return 'conflicts-surfaced';
  if (isMissing && hasTtl(write)) return 'expiry';
  if (read.via === 'list') return 'listing';
  if (read.via === 'watch') return 'watch';
  if (write.value === null) return 'deletes';
  return read.via === 'final' ? 'lost-writes' : 'monotonic-reads';
}
