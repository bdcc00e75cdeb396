/** Joins the lines of a history into writes: key and value, node, times, and outcome. */
import { hash } from 'node:crypto';
import type { HistoryLine, LineOf } from '../../history/line.ts';

export interface Write {
  /** the same for all writes of a batch */
  readonly op: number;
  readonly key: string;
  /** JSON text */
  readonly value: string;
  readonly node: string;
  /** the versions it was to replace; null: whatever the node knew */
  readonly knew: readonly string[] | null;
  readonly invokedAt: number;
  /** Infinity: no end was seen */
  readonly endedAt: number;
  readonly outcome: Outcome;
  /** null: not acknowledged */
  readonly version: string | null;
}

/** fail: certainly not done · info: unknown */
type Outcome = 'ok' | 'fail' | 'info';

type Invoke = LineOf<'invoke'>;

export class Writes {
  readonly #open = new Map<number, Invoke>();

  /** @returns the writes that this line ends: one, or all of a batch */
  take(line: HistoryLine): readonly Write[] {
    if (line.type === 'invoke') {
      if (line.f === 'write' || line.f === 'batch') this.#open.set(line.op, line);
      return [];
    }
    if (line.type !== 'ok' && line.type !== 'fail' && line.type !== 'info') return [];
    const invoke = this.#open.get(line.op);
    if (invoke === undefined) return [];
    this.#open.delete(line.op);
    return writesOf(invoke, line.type, line.at, versionsOf(line));
  }

  /** Writes without an end; their outcome is unknown. */
  unended(): readonly Write[] {
    return [...this.#open.values()].flatMap((invoke) => writesOf(invoke, 'info', Infinity, []));
  }
}

function writesOf(
  invoke: Invoke,
  outcome: Outcome,
  endedAt: number,
  versions: readonly string[],
): readonly Write[] {
  const { at: invokedAt, node, op } = invoke;
  const entries: readonly (readonly [string, unknown])[] =
    invoke.f === 'write' ? [[invoke.key, invoke.value]] : invoke.f === 'batch' ? invoke.entries : [];
  const knew = invoke.f === 'write' ? (invoke.knew ?? null) : null;
  return entries.map(([key, value], i) => ({
    op,
    key,
    value: JSON.stringify(value),
    node,
    knew,
    invokedAt,
    endedAt,
    outcome,
    version: versions[i] ?? null,
  }));
}

function versionsOf(line: LineOf<'ok' | 'fail' | 'info'>): readonly string[] {
  if (line.type !== 'ok') return [];
  if (line.f === 'write') return [line.version];
  return line.f === 'batch' ? line.versions : [];
}

/**
 * Whether `later` may have replaced `earlier`, a write of the same key. That is possible unless `later` failed, or
 * ended before `earlier` began. Concurrent writes are both kept. A write with If-Match replaces only the records that
 * it names, and what those had replaced.
 *
 * @param writes all writes of the key
 * @param areApart whether two writes provably did not know of each other
 */
export function mayReplace(
  later: Write,
  earlier: Write,
  writes: readonly Write[],
  areApart: (one: Write, other: Write) => boolean = () => false,
): boolean {
  const mayKnow = (write: Write): boolean =>
    write.outcome !== 'fail' && write.endedAt > earlier.invokedAt && !areApart(write, earlier);
  if (later === earlier || !mayKnow(later)) return false;
  const ids = replacedBy(later, writes);
  const named = writes.filter(({ version }) => version !== null && ids.includes(version));
  // An unacknowledged write has no known version. If `later` names one, it may have replaced anything.
  if (ids.length === 0 || named.length !== later.knew?.length) return true;
  return named.some((write) => write === earlier || mayKnow(write));
}

/**
 * The records that a write replaced. For a conflict, `knew` holds the combined version and then the siblings. The
 * winner is derived from these.
 */
export function replacedBy({ knew }: Write, writes: readonly Write[]): readonly string[] {
  const [named, ...siblings] = knew ?? [];
  if (named === undefined || siblings.length === 0) return knew ?? [];
  const winner = writes.find(
    ({ version }) => version !== null && versionOf([version, ...siblings]) === named,
  );
  return winner?.version === undefined || winner.version === null ? siblings : [winner.version, ...siblings];
}

/** All versions that a node shows of a key, the winner first. */
export function liveVersions(
  entry: LineOf<'entries'>['entries'][number],
): readonly { readonly version: string; readonly value: string }[] {
  const { id, value, siblings } = entry;
  return [{ version: id, value }, ...siblings].map((live) => ({
    version: live.version,
    value: JSON.stringify(live.value),
  }));
}

/** The version that readers get: the id of the only record, or a hash over all ids of a conflict (PROTOCOL.md). */
export function versionOf(ids: readonly string[]): string {
  const [only] = ids;
  if (only !== undefined && ids.length === 1) return only;
  return hash('sha256', `aethel/version/v1\0${ids.toSorted().join('')}`, 'hex');
}
