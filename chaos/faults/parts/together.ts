/** One fault on several nodes at once. It is in force when the last node has it, and proven when all are. */
import { createEvidence } from '../../core/fault.ts';
import type { Evidence, EvidenceOptions, Fault, InjectionTimes } from '../../core/fault.ts';
import { allOrFirstError } from '../../core/util/settle.ts';

/** Combines one fault per named node into a single fault. The spec's schema guarantees at least one name. */
export function createFaultPerNode<T extends { readonly name: string }>(
  names: readonly string[],
  nodes: readonly T[],
  make: (node: T) => Fault,
): Fault {
  const [first, ...rest] = nodes.filter(({ name }) => names.includes(name)).map(make);
  if (first === undefined) throw new RangeError('the fault names no existing node');
  return rest.length === 0 ? first : new Together([first, ...rest]);
}

class Together implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #parts: readonly Fault[];

  constructor(parts: readonly [Fault, ...Fault[]]) {
    this.name = parts[0].name;
    this.means = parts.map(({ means }) => means).join('; ');
    this.#parts = parts;
  }

  async inject(options?: EvidenceOptions): Promise<InjectionTimes> {
    const injected = await allOrFirstError(this.#parts.map((part) => part.inject(options)));
    return {
      beganAt: Math.min(...injected.map(({ beganAt }) => beganAt)),
      completeAt: Math.max(...injected.map(({ completeAt }) => completeAt)),
    };
  }

  async evidence(options?: EvidenceOptions): Promise<Evidence> {
    return merged(await allOrFirstError(this.#parts.map((part) => part.evidence(options))));
  }

  async lift(): Promise<number> {
    return Math.max(...(await allOrFirstError(this.#parts.map((part) => part.lift()))));
  }

  async heal(options?: EvidenceOptions): Promise<Evidence> {
    return merged(await allOrFirstError(this.#parts.map((part) => part.heal(options))));
  }
}

function merged(parts: readonly Evidence[]): Evidence {
  return createEvidence(
    parts.flatMap(({ checks }) => checks),
    {
      count: parts.reduce((sum, { dropped }) => sum + dropped, 0),
      bytes: parts.reduce((sum, { droppedBytes }) => sum + droppedBytes, 0),
    },
  );
}
