/** The lies about one type of message that are still to be sent: every boundary value in every field, then mixtures. */
import { hash } from 'node:crypto';
import { pick, createSeededRng } from '../../../../sim/rng.ts';
import { getBoundaryValues, WRONG_JSON_TYPES, type Falsifier, type LieContext } from './boundary-values.ts';
import { listFields, replaceField, type Field } from './fields.ts';
import { MESSAGE_TYPES, type MessageType } from './messages.ts';

export interface LieOptions {
  readonly seed: number;
  /** How many values are sent in each field that is nested in another one. The message's own fields get all values. */
  readonly nestedValuesMax: number;
  /** How many messages of each type have three false fields at once. */
  readonly mixtures: number;
  /** Only lies whose name contains this text are sent. */
  readonly filter: string;
}

interface Lie {
  /** such as `missing.after.sequence = 65535` */
  readonly name: string;
  /** such as `missing.after.sequence`; null: the lie is not about a single field */
  readonly field: string | null;
  readonly valuesMax: number;
  readonly apply: (truth: unknown, context: LieContext) => unknown;
}

const FIELDS_PER_MIXTURE = 3;

export class LieQueue {
  readonly #type: MessageType;
  readonly #pending: Lie[];
  /** the number of values that were sent, for every field */
  readonly #sentCounts = new Map<string, number>();

  /** @param firstTruth a true message; fields of it that the sample of a JSON message lacks get lies too */
  constructor(name: string, firstTruth: unknown, context: LieContext, options: LieOptions) {
    const type = MESSAGE_TYPES[name];
    if (type === undefined) throw new Error(`the message type ${name} has no sample in messages.ts`);
    this.#type = type;

    const fieldLies = createFieldLies(name, type, firstTruth, context, options);
    const singleLies = [...fieldLies, ...createWrongTypeLies(name, type)];
    // The position of a lie depends only on the seed and its name, so a filter keeps the order of the others.
    const getRank = (lie: Lie): string => hash('sha256', `${options.seed} ${lie.name}`, 'hex');
    const ranked = singleLies.map((lie) => ({ lie, rank: getRank(lie) }));
    const shuffled = ranked.toSorted((a, b) => (a.rank < b.rank ? -1 : 1)).map(({ lie }) => lie);

    const lies = [...shuffled, ...createMixtures(fieldLies, options)];
    this.#pending = lies.filter((lie) => lie.name.includes(options.filter));
    for (const { field } of this.#pending) if (field !== null) this.#sentCounts.set(field, 0);
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0;
  }

  /** The fields for which no value was well-formed so far. */
  get untestedFields(): readonly string[] {
    return [...this.#sentCounts].filter(([, count]) => count === 0).map(([field]) => field);
  }

  /** Applies the next lie that leaves the message well-formed. Returns null if there is none. */
  falsify(truth: unknown, context: LieContext): { readonly name: string; readonly message: unknown } | null {
    for (let lie = this.#pending.shift(); lie !== undefined; lie = this.#pending.shift()) {
      const sentCount = this.#sentCounts.get(lie.field ?? '') ?? 0;
      if (sentCount >= lie.valuesMax) continue;

      const message = this.#tryLie(lie, truth, context);
      if (message === undefined) continue;

      if (lie.field !== null) this.#sentCounts.set(lie.field, sentCount + 1);
      return { name: lie.name, message };
    }
    return null;
  }

  #tryLie(lie: Lie, truth: unknown, context: LieContext): unknown {
    try {
      const message = lie.apply(truth, context);
      this.#type.checkForm?.(message as never);
      return message;
    } catch {
      // The encoders trust their types, so they refuse a value that does not fit with any kind of error.
      return undefined;
    }
  }
}

function createFieldLies(
  typeName: string,
  type: MessageType,
  firstTruth: unknown,
  context: LieContext,
  { nestedValuesMax }: LieOptions,
): readonly Lie[] {
  const isJson = type.checkForm === undefined;
  const candidates = [...(isJson ? listFields(firstTruth) : []), ...listFields(type.createSample(context))];
  const fields = new Map(
    candidates.map((field): [string, Field] => [[typeName, ...field.path].join('.'), field]),
  );

  return [...fields].flatMap(([field, { path, sample }]) => {
    const values = { ...(isJson && WRONG_JSON_TYPES), ...getBoundaryValues(sample) };
    const hasOnlyNull = Object.keys(values).length === 1;
    const createLie = ([valueName, falsify]: [string, Falsifier]): Lie => ({
      name: `${field} = ${valueName}`,
      // An object that may not be null has no false value, but its fields have.
      field: hasOnlyNull ? null : field,
      valuesMax: path.length === 1 && !isJson ? Infinity : nestedValuesMax,
      apply: (truth, now) => replaceField(truth, type.createSample(now), path, falsify, now),
    });
    return Object.entries(values).map(createLie);
  });
}

function createWrongTypeLies(typeName: string, { family = [] }: MessageType): readonly Lie[] {
  return family.map((otherName) => ({
    name: `${typeName} = a sample of ${otherName}`,
    field: null,
    valuesMax: Infinity,
    apply: (_truth, context) => MESSAGE_TYPES[otherName]?.createSample(context),
  }));
}

function createMixtures(lies: readonly Lie[], { seed, mixtures }: LieOptions): readonly Lie[] {
  const rng = createSeededRng(seed);
  // The field is drawn first, because otherwise the fields with many values would dominate.
  const liesByField = [...Map.groupBy(lies, ({ field }) => field).values()];

  return Array.from({ length: mixtures }, (): Lie => {
    const parts = Array.from({ length: FIELDS_PER_MIXTURE }, () => pick(rng, pick(rng, liesByField)));
    return {
      name: parts.map(({ name }) => name).join(', '),
      field: null,
      valuesMax: Infinity,
      apply: (truth, context) => parts.reduce((message, part) => part.apply(message, context), truth),
    };
  });
}
