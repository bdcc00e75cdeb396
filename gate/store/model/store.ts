/**
 * The model of the store. It turns every answer into reads of single keys, has the model of each key judge them
 * (key.ts), and names the property that a wrong answer breaks. It judges when the final reads begin: a fault is
 * recorded only after it has begun.
 */
import { CallTracker, LAB_EVENTS } from 'aethel-chaos/plugin';
import type { Call, InferCall, Op, InferOp, Violation } from 'aethel-chaos/plugin';
import { isReserved } from '../../../node/protocol/state/reserved.ts';
import { TRIAL_KEY_PREFIX } from '../../cluster/trial-keys.ts';
import { FaultWindows } from '../../fault-windows.ts';
import { writesOf } from '../writes.ts';
import type { Write } from '../writes.ts';
import { LEDGER_PREFIX, PAGE_SIZE } from '../../keys.ts';
import { Faults } from './faults.ts';
import type { MemberTimes, Recovery } from './faults.ts';
import { hasTtl, isOneRecord, KeyModel, mayHaveExpired } from './key.ts';
import type { Anomaly, Read } from './key.ts';
import type { Property, Situation } from './properties.ts';
import { LATTICE_EVENTS } from '../../observations.ts';
import type { FinalEntry } from '../../observations.ts';
import { STORE } from '../calls.ts';
import type { Acks, Found } from '../calls.ts';

/** A node accepts stamps that are this far ahead, and its own follow them (ADR 8). */
const STAMP_AHEAD_MS = 60_000;
const VIOLATIONS_MAX = 1_000;

type Place = { readonly at: number; readonly node: string };

export class StoreModel {
  readonly violations = new Map<Property, Violation[]>();
  /** how often each thing was judged */
  readonly situations = new Map<Situation, number>();
  readonly lostKeys = new Set<string>();
  /** the nodes without a final read */
  readonly unread: Set<string>;
  readonly #nodes: readonly string[];
  readonly #windows = new FaultWindows();
  readonly #calls = new CallTracker();
  readonly #keys = new Map<string, KeyModel>();
  /** in the order of their ends */
  readonly #reads: Read[] = [];
  readonly #recoveries: Recovery[] = [];
  #healedAt = -Infinity;
  /** batches of puts, by their first key */
  readonly #batches = new Map<string, readonly Write[]>();
  /** checks of whole answers, for when all faults are known */
  readonly #later: ((faults: Faults) => void)[] = [];
  /** what the node that is being read has of each key */
  readonly #final = new Map<string, readonly string[]>();
  #faults: Faults | null = null;
  #memberTimes: MemberTimes | undefined;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.unread = new Set(nodes);
  }

  add(op: Op): void {
    this.#windows.add(op);
    const call = this.#calls.add(op);
    this.#wrote(writesOf(call));
    if (call !== null) this.#ended(call);
    if (LATTICE_EVENTS.limits.is(op)) this.#memberTimes = op.value;
    if (LAB_EVENTS.mark.is(op) && op.value === 'healed') this.#healedAt = op.time;
    if (LAB_EVENTS.mark.is(op) && op.value === 'recovered')
      this.#recoveries.push({ healedAt: this.#healedAt, at: op.time });
    if (LATTICE_EVENTS.seen.is(op)) {
      const model = this.#keys.get(op.value);
      for (const write of model?.writes ?? [])
        model?.saw(write, { node: op.node, invokedAt: op.time, endedAt: op.time });
    }
    if (LATTICE_EVENTS.entries.is(op))
      for (const entry of op.value) this.#addFinal(entry, { node: op.node, at: op.time });
    if (LATTICE_EVENTS.final.is(op)) this.#judgeFinal(op, this.judge());
  }

  /** Judges all that clients have done. Only the first call does anything. */
  judge(): Faults {
    if (this.#faults !== null) return this.#faults;
    const faults = new Faults(this.#nodes, this.#windows.all, this.#recoveries, this.#memberTimes);
    this.#faults = faults;
    this.#wrote(this.#calls.close().flatMap(writesOf));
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
    if (writes.length > 1 && writes.every(({ value }) => value !== null))
      this.#batches.set(writes[0]?.key ?? '', writes);
  }

  #ended(call: Call): void {
    const { node, invokedAt, endedAt } = call;
    const place = { node, at: endedAt };
    const read = (via: Read['via'], key: string, { values, conflict, expires }: Found): void => {
      this.#reads.push({
        node,
        invokedAt,
        endedAt,
        key,
        via,
        values: values.filter((value) => value !== null),
        expires,
      });
      if (conflict !== values.length > 1)
        this.#object(
          'conflicts-surfaced',
          `the field conflict of ${key} on ${node} does not match its siblings`,
          place,
        );
    };
    if (STORE.watch.is(call)) {
      // The last watch follows the final reads.
      if (this.#faults !== null) return this.#judgeWatch(call, this.#faults);
      this.#later.push((faults) => this.#judgeWatch(call, faults));
    }
    if ((STORE.read.is(call) || STORE.prove.is(call)) && call.outcome === 'ok')
      read('get', call.input.key, call.output.found);
    if (STORE.list.is(call) && call.outcome === 'ok') {
      const [{ keys }, { listed }] = [call.input, call.output];
      const shown = new Map(listed);
      for (const key of keys) read('list', key, shown.get(key) ?? { values: [], conflict: false });
      this.#judgeListing(
        keys,
        listed.map(([key]) => key),
        place,
      );
    }
    if (STORE.watch.is(call) && call.outcome === 'ok') {
      const last = new Map(call.output.events);
      for (const key of new Set([...call.input.keys, ...last.keys()]))
        read('watch', key, { values: [last.get(key) ?? null], conflict: false });
    }
  }

  #judgeListing(range: readonly string[], listed: readonly string[], { node, at }: Place): void {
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
        const batch = this.#batches.get(range[0] ?? '');
        if (batch?.length === range.length && batch[0]?.node === node)
          this.#judgeBatch(batch, (key) => listed.includes(key), node, faults);
      });
  }

  /** Judges only a batch whose values nothing replaces or ends. */
  #judgeBatch(batch: readonly Write[], has: (key: string) => boolean, node: string, faults: Faults): void {
    if (batch.some((write) => hasTtl(write) || this.#modelOf(write.key).writes.length > 1)) return;
    const there = batch.find(({ key }) => has(key));
    if (there === undefined || faults.mayLose(there)) return;
    this.#tried('batch');
    const missing = batch.find(({ key }) => !has(key));
    if (missing !== undefined)
      this.#object('batches', `${node} has ${there.key}, but not ${missing.key} of the same batch`, {
        node,
        at: there.invokedAt,
      });
  }

  /** Judges the single events. The copy that they add up to is judged as a read. */
  #judgeWatch(call: InferCall<typeof STORE.watch>, faults: Faults): void {
    const [{ node, invokedAt, endedAt: at }, { keys, openedAt }] = [call, call.input];
    const object = (what: string): void => this.#object('watch', `a watch on ${node} ${what}`, { node, at });
    if (call.outcome !== 'ok') {
      // A node that has restarted serves no watch until it has caught up.
      if (!faults.isDisturbed(node, faults.recoveryBefore(openedAt), at)) object(call.error ?? 'failed');
      return;
    }
    const { events, liveAt, isResumed } = call.output;
    if (isResumed === true) this.#tried('resumed');
    for (const key of keys) {
      const model = this.#modelOf(key);
      const writes = model.writes.filter(({ outcome }) => outcome !== 'fail');
      const labels = events.flatMap(([changed, label]) => (changed === key ? (label ?? []) : []));
      const told = labels.flatMap((label) => writes.filter(({ value }) => value === label));
      if (told.length < labels.length) object(`had a value of ${key} that nobody wrote`);
      for (const [i, write] of told.entries())
        if (isOneRecord(write) && told.slice(0, i).some((one) => model.replacedBy(one, faults).has(write)))
          object(`had ${key} = ${write.value ?? ''} after its replacement`);
      // Changes that become durable together are one event.
      const isAlone = (write: Write): boolean =>
        !mayHaveExpired(write, write, faults) &&
        faults.clockErrorMs(write.invokedAt - STAMP_AHEAD_MS, write.endedAt) === 0 &&
        writes.every(
          (one) => one === write || one.endedAt < write.invokedAt || one.invokedAt > write.endedAt,
        );
      for (const write of writes) {
        if (write.node !== node || write.invokedAt < liveAt || write.endedAt > invokedAt) continue;
        if (write.value === null || !isOneRecord(write) || !isAlone(write)) continue;
        this.#tried('event');
        if (!told.includes(write)) object(`had no event for ${key} = ${write.value}`);
      }
    }
  }

  /** The answer to a write says something about the key too, and about the members. */
  #judgeAnswer(write: Write, model: KeyModel, faults: Faults): void {
    const { key, node, value, outcome, invokedAt, endedAt, call } = write;
    const { expects, status = 0 } = call;
    const place = { node, at: invokedAt };
    const others = model.writes.filter(
      (one) => one !== write && one.outcome !== 'fail' && one.invokedAt <= endedAt,
    );
    const mayShow = (values: readonly string[], via: Read['via'] = 'get'): boolean =>
      model.explain({ key, node, invokedAt, endedAt, via, values }, faults) === null;
    const mayHaveValue = (): boolean =>
      others.some((one) => one.value !== null && mayShow([one.value], 'watch'));
    const judge = (property: Property, isRight: boolean, situation?: Situation): void => {
      if (situation !== undefined) this.#tried(situation);
      if (!isRight)
        this.#object(
          property,
          outcome === 'ok'
            ? `${node} accepted a write of ${key} that it had to refuse`
            : `${node} refused a write of ${key} that it had to accept`,
          place,
        );
    };

    if (outcome === 'ok') {
      if (call.w !== undefined) this.#judgeAcks(write, call.w, faults);
      if (value === null && call.prefix === undefined)
        judge(call.isBatch ? 'batches' : 'deletes', mayHaveValue());
      if (expects === null) judge('conditions', mayShow([]));
      if (typeof expects === 'string') {
        const hasTaken = (one: Write): boolean =>
          one.outcome === 'ok' &&
          one.node === node &&
          one.call.expects === expects &&
          !faults.mayForget(
            node,
            Math.min(one.invokedAt, invokedAt),
            Infinity,
            Math.max(one.endedAt, endedAt),
          );
        judge('conditions', mayShow([expects]) && !others.some(hasTaken), 'swap');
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
        expected !== undefined &&
        !mayHaveExpired(expected, write, faults) &&
        // A node gives its records from the future new versions.
        faults.clockErrorMs(expected.invokedAt, endedAt) === 0 &&
        others.every(
          (one) => isOneRecord(one) && (one === expected || model.replacedBy(expected, faults).has(one)),
        );
      judge(
        'conditions',
        expects === null ? mayHaveValue() : expects !== undefined && !isAlone,
        'refused-swap',
      );
    }
  }

  #judgeAcks(write: Write, w: Acks, faults: Faults): void {
    const { key, node, call, invokedAt: at } = write;
    const count = Math.min(call.acks ?? 0, faults.reachOf(write, write.endedAt).size);
    if (typeof w === 'string') this.#tried(w);
    if (count < faults.needOf(write))
      this.#object(
        'write-acks',
        `${node} acknowledged ${key} with w=${w}, but at most ${count} members had it`,
        { node, at },
      );
  }

  #addFinal({ key, records, listed }: FinalEntry, place: Place): void {
    if (isReserved(key) || key.startsWith(TRIAL_KEY_PREFIX) || key.startsWith(LEDGER_PREFIX)) return;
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

  #judgeFinal({ node, time: at }: InferOp<typeof LATTICE_EVENTS.final>, faults: Faults): void {
    const isFirst = this.unread.size === this.#nodes.length;
    for (const [key, model] of this.#keys) {
      const values = this.#final.get(key) ?? [];
      const read: Read = { key, node, invokedAt: at, endedAt: at, via: 'final', values };
      this.#report(read, model.read(read, faults), faults);
      for (const write of new Set(isFirst ? model.surviving(faults).map((one) => one.write) : [])) {
        this.#tried(write.value === null ? 'delete' : 'write');
        const isShown = write.value !== null && values.includes(write.value);
        if (
          hasTtl(write) &&
          model.writes.length === 1 &&
          isShown === at < write.endedAt + (write.call.ttlMs ?? 0)
        )
          this.#tried(isShown ? 'unexpired' : 'expired');
      }
    }
    for (const batch of this.#batches.values())
      this.#judgeBatch(batch, (key) => this.#final.has(key), node, faults);
    this.#final.clear();
    this.unread.delete(node);
  }

  #report(read: Read, anomaly: Anomaly | null, faults: Faults): void {
    if (anomaly === null) return;
    if (read.via === 'final' && 'evidence' in anomaly) this.lostKeys.add(read.key);
    const what = `${READERS[read.via]} ${read.node} ${describe(read.key, anomaly)}`;
    this.#object(propertyOf(anomaly, read, faults), what, { node: read.node, at: timeOf(anomaly, read) });
  }

  #object(property: Property, what: string, { at, node }: Place): void {
    const violations = this.violations.get(property) ?? [];
    if (violations.length < VIOLATIONS_MAX)
      this.violations.set(property, [...violations, { what, at, node }]);
  }

  #tried(situation: Situation): void {
    this.situations.set(situation, (this.situations.get(situation) ?? 0) + 1);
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
  if (anomaly.kind === 'overdue')
    return `has ${key} = ${anomaly.write.value ?? ''} long after its time-to-live`;
  if (anomaly.kind === 'misdated')
    return `has ${key} = ${anomaly.write.value ?? ''} ${hasTtl(anomaly.write) ? 'without its' : 'with a'} time-to-live`;
  const { write, node, endedAt } = anomaly.evidence;
  const ms = Math.round(endedAt);
  if (anomaly.kind === 'missing') return `lacks ${key} = ${write.value ?? ''}, which ${node} had at ${ms} ms`;
  const successor = write.value === null ? 'delete' : 'replacement';
  return `has ${key} = ${anomaly.value}, although ${node} had its ${successor} at ${ms} ms`;
}

/** The final reads are long after the cause, so their violations have the time of the write. */
function timeOf(anomaly: Anomaly, read: Read): number {
  if (read.via !== 'final' || anomaly.kind === 'invented') return read.endedAt;
  return ('write' in anomaly ? anomaly : anomaly.evidence).write.invokedAt;
}

/** The most specific property that the anomaly breaks. */
function propertyOf(anomaly: Anomaly, read: Read, faults: Faults): Property {
  if (anomaly.kind === 'invented') return 'no-invented-values';
  if (anomaly.kind === 'overdue' || anomaly.kind === 'misdated') return 'expiry';
  if (anomaly.kind === 'refused') {
    const { isBatch, expects } = anomaly.write.call;
    return isBatch ? 'batches' : expects === undefined ? 'no-invented-values' : 'conditions';
  }
  const { write, isPromised, invokedAt } = anomaly.evidence;
  const isMissing = anomaly.kind === 'missing';
  if (read.via === 'watch') return 'watch';
  if (isPromised === true) return 'write-acks';
  if (read.via !== 'final' && faults.hasRestarted(read.node, invokedAt, read.endedAt))
    return 'no-lost-writes';
  // A value is shown beside the write that had to resolve the conflict.
  const isUnresolved = !isMissing && write.value !== null && read.values.includes(write.value);
  if (isUnresolved || (isMissing && anomaly.isConflict)) return 'conflicts-surfaced';
  if (isMissing && hasTtl(write)) return 'expiry';
  if (read.via === 'list') return 'listing';
  if (write.value === null) return 'deletes';
  return read.via === 'final' ? 'no-lost-writes' : 'monotonic-reads';
}
