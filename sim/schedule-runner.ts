/** Performs the steps of a schedule, each at its time, on the hosts of a world. */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { CodecError } from '../node/protocol/codec.ts';
import type { LungName } from '../node/protocol/events.ts';
import { decodeBatch } from '../node/protocol/gossip/batch.ts';
import type { RecordId } from '../node/protocol/ids.ts';
import { signRecord, type SignedRecord } from '../node/protocol/state/record.ts';
import type { Checks } from './checks.ts';
import type { DiskImage } from './disk.ts';
import type { Faults } from './faults.ts';
import { forgedBatch } from './forgery.ts';
import type { Host } from './host.ts';
import { impostorOf } from './impostor.ts';
import type { Forgery, Schedule, Step, Wait, WriteValues } from './schedule.ts';
import { Wire } from './wire.ts';
import type { Quality, World } from './world.ts';

export interface ScheduleRunnerModules {
  readonly world: World;
  readonly hosts: readonly Host[];
  readonly faults: Faults;
  readonly checks: Checks;
}

/** What a write stores under its key. */
interface Content {
  /** JSON text */
  readonly value: string;
  readonly ttlMs?: number;
}

/** Delay between cutting a lung and the test write. It covers the failover (budget 1.5 s) and backed-off polls. */
const ONE_LUNG_AFTER_MS = 3_500;
/** A test write must reach every host within this time, plus an allowance for bad links. */
const ONE_LUNG_BUDGET_MS = { p2p: 100, http: 2_000 };
/** For how long a host writes steadily. */
const STEADY_MS = 1_000;

/** Injects a schedule's faults and writes into a world. */
export class ScheduleRunner {
  readonly #modules: ScheduleRunnerModules;
  readonly #schedule: Schedule;
  readonly #backups = new Map<number, DiskImage>();
  /** a wire that always decodes and verifies: forged records go through it */
  readonly #wire = new Wire(true);
  /** functions that end the active faults */
  readonly #ends = new Set<() => void>();
  #written = 0;

  constructor(modules: ScheduleRunnerModules, schedule: Schedule) {
    this.#modules = modules;
    this.#schedule = schedule;
  }

  /** Number of writes attempted. */
  get written(): number {
    return this.#written;
  }

  /** Plans every step. */
  begin(): void {
    const { world } = this.#modules;
    for (const step of this.#schedule.steps) {
      world.after(step.at - world.now, () => {
        world.note(`#${step.id} ${step.do}`);
        this.#perform(step);
      });
    }
  }

  /** Ends every fault that is not over. */
  finish(): void {
    for (const end of this.#ends) end();
  }

  /** Writes unique facts in one batch; `done` is called if it is acknowledged. */
  write(host: Host, keys: readonly string[], value: string, wait: Wait | null, done?: () => void): void {
    this.#writeFacts(host, keys, { value }, wait, done);
  }

  #perform(step: Step): void {
    const { faults, hosts } = this.#modules;
    switch (step.do) {
      case 'facts':
        return this.#facts(step);
      case 'share':
        for (const number of step.hosts) this.#share(this.#host(number), step);
        return;
      case 'delete': {
        const fact = this.#schedule.steps.find(({ id }) => id === step.fact);
        if (fact?.do === 'facts') this.#delete(this.#host(step.host), factKey(fact, 0));
        return;
      }
      case 'cut':
        return this.#until(step.forMs, faults.cut(step.paths));
      case 'delay':
        return this.#until(step.forMs, faults.delay(step.paths, step.byMs));
      case 'kill':
        return this.#kill(step);
      case 'backup':
        this.#backups.set(step.id, this.#host(step.host).backup());
        return;
      case 'full': {
        const host = this.#host(step.host);
        host.room = step.room;
        return this.#until(step.forMs, () => void (host.room = Infinity));
      }
      case 'stall':
        return this.#host(step.host).stall(step.forMs);
      case 'clock': {
        const host = this.#host(step.host);
        const { checks } = this.#modules;
        host.clockOffsetMs += step.byMs;
        checks.clockMoved(host);
        return this.#until(step.forMs, () => {
          host.clockOffsetMs -= step.byMs;
          checks.clockMoved(host);
        });
      }
      case 'force': {
        const host = this.#host(step.host);
        host.force(step.mode);
        return this.#until(step.forMs, () => host.force(null));
      }
      case 'forge':
        return this.#forge(this.#host(step.host), step.how, `forged/${step.id}`);
      case 'impersonate': {
        const [host, liar] = [this.#host(step.host), this.#host((step.host + 1) % hosts.length)];
        host.exchanges.impostor = impostorOf(host, liar, step.how);
        return this.#until(step.forMs, () => {
          host.exchanges.impostor = null;
        });
      }
      case 'equivocate':
        return this.#equivocate(this.#host(step.host), this.#host(step.to));
      case 'one-lung':
        return this.#oneLung(step);
    }
  }

  // ── writes ───────────────────────────────────────────────────────────────────────────────────────────────────────

  #facts(step: Step & { readonly do: 'facts' }): void {
    const { count, gapMs, bytes, wait } = step;
    const host = this.#host(step.host);
    const keys = Array.from({ length: count }, (_, i) => factKey(step, i));
    const write = (batch: readonly string[]): void => {
      const content = createContent(`${batch[0]} ${'x'.repeat(bytes)}`, step);
      if (host.isUp) this.#writeFacts(host, batch, content, wait);
    };
    if (gapMs === 0) return write(keys);
    keys.forEach((key, i) =>
      i === 0 ? write([key]) : this.#modules.world.after(i * gapMs, () => write([key])),
    );
  }

  #writeFacts(
    host: Host,
    keys: readonly string[],
    content: Content,
    wait: Wait | null,
    done?: () => void,
  ): void {
    const { checks } = this.#modules;
    const { restores } = checks;
    const checkLifetimes = checks.expectLifetime(host, content.ttlMs);
    this.#written += keys.length;
    const entries = keys.map((key) => ({ key, ...content }));
    const answered = (outcome: WriteOutcome): void => {
      if (!outcome.ok) return;
      checks.acknowledge(host, outcome, restores, wait);
      checkLifetimes(outcome);
      for (const { key, version } of outcome.written) checks.fact(key, content.value, version as RecordId);
      done?.();
    };
    host.write(entries, answered, wait);
  }

  #share(host: Host, step: Step & { readonly do: 'share' }): void {
    if (!host.isUp) return;
    this.#written += 1;
    const { checks } = this.#modules;
    const { restores } = checks;
    const checkLifetimes = checks.expectLifetime(host, step.ttlMs);
    const key = `${step.keyText ?? ''}shared/${step.key}`;
    host.write([{ key, ...createContent(`${step.id} of ${host.number}`, step) }], (outcome: WriteOutcome) => {
      if (!outcome.ok) return;
      checks.acknowledge(host, outcome, restores, null);
      checkLifetimes(outcome);
    });
  }

  #delete(host: Host, key: string): void {
    const { checks } = this.#modules;
    const isKnown = host.isUp && (host.core.state.get(key)?.winner.value ?? null) !== null;
    if (!isKnown) return;
    this.#written += 1;
    checks.deleting(key);
    const { restores } = checks;
    host.write([{ key, value: null }], (outcome) => {
      if (outcome.ok) checks.acknowledge(host, outcome, restores, null);
    });
  }

  // ── faults ───────────────────────────────────────────────────────────────────────────────────────────────────────

  #kill({ host: number, forMs, keepsSyncing, backup }: Step & { readonly do: 'kill' }): void {
    const host = this.#host(number);
    if (!host.isUp) return;
    host.kill(keepsSyncing);
    const image = backup === null ? undefined : this.#backups.get(backup);
    if (image !== undefined) {
      this.#modules.checks.restoring(host, image);
      host.restore(image);
    }
    const { life } = host;
    this.#until(forMs, () => {
      if (!host.isUp && host.life === life) host.start();
    });
  }

  /** Sends a forged record through the real decoder and the real verification. */
  #forge(host: Host, how: Forgery, key: string): void {
    const { checks, hosts } = this.#modules;
    const [peer] = host.core.peers();
    if (!host.isUp || peer === undefined) return;
    const liar = hosts[(host.number + 1) % hosts.length] ?? host;
    const author = how === 'author' ? host : liar;
    const sign = (bytes: Uint8Array): Uint8Array => liar.signAs(bytes);
    const records = this.#opened(forgedBatch(how, { author: author.id, sign, key, wallMs: host.wallMs() }));
    if (records !== null) host.receive(() => host.step({ type: 'gossip', peer: peer.id, records }));
    checks.forged(host, key, records !== null);
  }

  #opened(batch: Uint8Array) {
    try {
      return this.#wire.verifyAll(decodeBatch(batch).records);
    } catch (error) {
      if (error instanceof CodecError) return null;
      throw error;
    }
  }

  #equivocate(author: Host, to: Host): void {
    if (!author.isUp || !to.isUp) return;
    let newest: SignedRecord | null = null;
    for (const record of author.disk.image.records.values()) {
      if (record.dot.author === author.id && record.dot.sequence > (newest?.dot.sequence ?? 0))
        newest = record;
    }
    if (newest === null) return;
    this.#modules.checks.willSignTwice(newest);
    const stamp = { wallMs: newest.stamp.wallMs + 1, counter: 0 };
    const other = signRecord({ ...newest, value: '"signed twice"', stamp }, (bytes) => author.signAs(bytes));
    to.receive(() => to.plant([other]));
  }

  #oneLung({ id, forMs, lung, host, deaf, perSecond = 1 }: Step & { readonly do: 'one-lung' }): void {
    const { world, hosts, faults, checks } = this.#modules;
    const all = hosts.map(({ number }) => number);
    const cut: LungName = lung === 'p2p' ? 'http' : 'p2p';
    this.#until(forMs, faults.cut({ from: all, to: all, lungs: [cut], oneWay: true }));
    if (deaf !== null) this.#until(forMs, faults.deafen(deaf));
    const budgetMs = ONE_LUNG_BUDGET_MS[lung] + patience(this.#schedule.options.quality[lung]);
    if (this.#schedule.options.degree !== null || forMs < ONE_LUNG_AFTER_MS + budgetMs) return;
    const write = (writer: Host, key: string): void => {
      const isCalm = hosts.every((one) => one.isUp && !one.isStalled && one.core.mode().forced === null);
      if (!isCalm || !writer.core.clock().isSane) return;
      const look = (): void => {
        const without = hosts.filter((one) => one.core.state.get(key) === null).map((one) => one.number);
        if (without.length === 0) return;
        const what = `${budgetMs} ms after a write on host ${writer.number}, host ${without.join(', ')} lacks it`;
        checks.fail('liveness', 'P4', `over ${lung} alone${deaf === null ? '' : `, ${deaf} deaf`}, ${what}`);
      };
      this.write(writer, [key], '"fresh"', null, () => world.after(budgetMs, look));
    };
    const steadyMs = Math.min(STEADY_MS, forMs - ONE_LUNG_AFTER_MS - budgetMs);
    // A deaf host's writes must reach the others, and their writes must reach it.
    for (const number of new Set(deaf === null ? [host] : [host, deaf, (deaf + 1) % hosts.length]))
      for (let at = 0; at < steadyMs; at += 1_000 / (number === host ? perSecond : 1))
        world.after(ONE_LUNG_AFTER_MS + at, () =>
          write(this.#host(number), `one-lung/${id}/${number}/${at}`),
        );
  }

  #until(forMs: number, end: () => void): void {
    const once = (): void => {
      if (this.#ends.delete(once)) end();
    };
    this.#ends.add(once);
    this.#modules.world.after(forMs, once);
  }

  #host(number: number): Host {
    const host = this.#modules.hosts[number];
    if (host === undefined) throw new RangeError(`no host ${number}`);
    return host;
  }
}

/** The allowance for bad links: twenty one-way trips, plus two exchange timeouts if the links lose packets. */
function patience({ latencyMs, loss, reorder }: Quality): number {
  return Math.round(20 * latencyMs[1] * (reorder > 0 ? 3 : 1)) + (loss > 0 ? 2_000 : 0);
}

function factKey({ id, keyText = '' }: Step & { readonly do: 'facts' }, i: number): string {
  return `${keyText}fact/${id}/${i}`;
}

/** @param label makes the value unique */
function createContent(label: string, { numberText, ttlMs }: WriteValues): Content {
  const labelText = JSON.stringify(label);
  const value = numberText === undefined ? labelText : `[${labelText},${numberText}]`;
  return ttlMs === undefined ? { value } : { value, ttlMs };
}
