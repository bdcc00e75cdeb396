/**
 * Decides whether a history is linearizable: whether its operations can be put into one order that respects real time,
 * and in which every read returns the latest value. The search is that of Wing and Gong, with Lowe's cache of visited
 * states.
 *
 * @see Herlihy, Wing: Linearizability, TOPLAS 1990. Lowe: Testing for linearizability, CCPE 2017
 */

export interface Timed {
  readonly invokedAt: number;
  readonly endedAt: number;
  /** `info` may take effect at any time after its invocation, or never */
  readonly outcome: 'ok' | 'fail' | 'info';
}

export interface RegisterOperation extends Timed {
  readonly f: string;
  /** written or read; null: none, as at the beginning */
  readonly value: string | null;
  /** of a `cas`: the value that it replaces */
  readonly from?: string | undefined;
  /** a failed `cas` that has observed another value than `from` */
  readonly isMismatch?: boolean | undefined;
}

/**
 * The sequential specification of an object whose state is one string.
 *
 * @param open the operations that may come next, in the order of their ends
 * @returns those that are worth trying, the best first, each with the state after it
 */
type Model<Operation> = (
  value: string | null,
  open: readonly Operation[],
) => readonly (readonly [Operation, string | null])[];

export type Decision<Operation> =
  | { readonly is: 'linearizable' | 'undecided'; readonly states: number }
  /** the order that got farthest ends in `value`, and the operation `stuck` cannot follow it */
  | {
      readonly is: 'impossible';
      readonly states: number;
      readonly stuck: Operation;
      readonly value: string | null;
    };

/** Measured: two million states take about four seconds and 300 MB. */
const STATES_MAX = 2_000_000;

/** A prefix of an order. It contains all operations before `next` except those in `open`. */
interface State {
  readonly value: string | null;
  readonly next: number;
  readonly open: readonly number[];
}

/**
 * For one register. Two rules keep the search small. A read or a mismatch that fits the present value is taken at once,
 * because it changes nothing. A write with an unknown outcome whose value nobody saw may as well not have happened, so
 * it is tried only where it would explain a mismatch.
 */
export function decide<Operation extends RegisterOperation>(
  history: readonly Operation[],
  statesMax = STATES_MAX,
): Decision<Operation> {
  const possible = history.filter(({ f, outcome, isMismatch = false }) =>
    outcome === 'fail' ? isMismatch : outcome === 'ok' || f !== 'read',
  );
  const seen = new Set(possible.map(({ f, value, from }) => (f === 'read' ? value : from)));
  const isUnseen = ({ outcome, value }: Operation): boolean => outcome === 'info' && !seen.has(value);
  const isMismatch = ({ outcome }: Operation): boolean => outcome === 'fail';
  const register: Model<Operation> = (value, open) => {
    const fitting = open.find((one) =>
      isMismatch(one) ? one.from !== value : one.f === 'read' && one.value === value,
    );
    if (fitting !== undefined) return [[fitting, value]];
    const writes = open.filter((one) => !isMismatch(one) && canWrite(one, value));
    // Unseen writes of one kind are interchangeable.
    const unseen = ['cas', 'write'].flatMap((f) => writes.find((one) => isUnseen(one) && one.f === f) ?? []);
    const tried = [...writes.filter((one) => !isUnseen(one)), ...(open.some(isMismatch) ? unseen : [])];
    return tried.map((one) => [one, one.value]);
  };
  const relevant = possible.some(isMismatch) ? possible : possible.filter((one) => !isUnseen(one));
  return search(relevant, null, register, statesMax);
}

/**
 * @param history without operations that neither changed nor observed anything.
 * @param statesMax beyond this many states, the answer is `undecided`
 */
export function search<Operation extends Timed>(
  history: readonly Operation[],
  initial: string | null,
  model: Model<Operation>,
  statesMax = STATES_MAX,
): Decision<Operation> {
  const operations = history.toSorted((a, b) => a.invokedAt - b.invokedAt);
  const at = (i: number): Operation => operations[i] as Operation;
  const ends = operations.map(({ outcome, endedAt }) => (outcome === 'info' ? Infinity : endedAt));
  const endOf = (i: number): number => ends[i] ?? Infinity;
  const visited = new Set<string>();
  const stack: State[] = [{ value: initial, next: 0, open: [] }];
  let farthest = { stuck: 0, value: initial, end: -Infinity };
  for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
    // Any operation that began before the first open operation ended may come next.
    const open = [...state.open];
    let { next } = state;
    let end = Math.min(...open.map(endOf));
    for (; next < operations.length && at(next).invokedAt <= end; next += 1) {
      open.push(next);
      end = Math.min(end, endOf(next));
    }
    if (end === Infinity) return { is: 'linearizable', states: visited.size };
    const { value } = state;
    if (end > farthest.end) farthest = { stuck: open.find((i) => endOf(i) === end) ?? 0, value, end };
    const byEnd = open.toSorted((a, b) => (endOf(a) === endOf(b) ? a - b : endOf(a) - endOf(b))).map(at);
    for (const [chosen, changed] of model(value, byEnd).toReversed()) {
      const after = { value: changed, next, open: open.filter((i) => at(i) !== chosen) };
      const name = `${next} ${after.open.join()} ${after.value === null ? '' : `=${after.value}`}`;
      if (visited.has(name)) continue;
      if (visited.size >= statesMax) return { is: 'undecided', states: visited.size };
      visited.add(name);
      stack.push(after);
    }
  }
  return { is: 'impossible', states: visited.size, stuck: at(farthest.stuck), value: farthest.value };
}

function canWrite({ f, from }: RegisterOperation, value: string | null): boolean {
  return f === 'write' || (f === 'cas' && from === value);
}
