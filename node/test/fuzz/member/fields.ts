/** Finds the fields of a message by reflection, and replaces one of them. No field is named here. */
import type { LatticeRecord } from '../../../protocol/state/record.ts';
import { isDiscriminator, isPlainObject, type Falsifier, type LieContext } from './boundary-values.ts';
import { getSignedFields, isRecord } from './record-forger.ts';

/** Names of properties and indices of lists, from the message down to the field. */
type FieldPath = readonly (string | number)[];

export interface Field {
  readonly path: FieldPath;
  readonly sample: unknown;
}

/** Two items show both variants in a list of a tagged union. */
const ITEMS_MAX = 2;

/** Lists every field below this value, the lists and objects themselves included. */
export function listFields(value: unknown, path: FieldPath = []): readonly Field[] {
  return getChildren(value).flatMap(([step, child]) => {
    if (child === null || child === undefined) return [];
    const childPath = [...path, step];
    return [{ path: childPath, sample: child }, ...listFields(child, childPath)];
  });
}

/**
 * Returns a copy of the true message in which one field is false. Where the true message lacks the field, as in an
 * empty list, the sample supplies it. A record with a false field is signed again.
 */
export function replaceField(
  truth: unknown,
  sample: unknown,
  path: FieldPath,
  falsify: Falsifier,
  context: LieContext,
): unknown {
  const [step, ...rest] = path;
  if (step === undefined) return falsify(truth ?? sample, context);

  const replaceChild = (child: unknown): unknown =>
    replaceField(child, Reflect.get(Object(sample), step), rest, falsify, context);

  if (typeof step === 'number') {
    const items: unknown[] = Array.isArray(truth) ? [...truth] : [];
    const index = Math.max(0, Math.min(step, items.length - 1));
    items[index] = replaceChild(items[index]);
    return items;
  }

  // The liar cannot sign for the author of a true record, so it starts from the sample.
  if (isRecord(sample)) {
    const fields: Record<string, unknown> = getSignedFields(sample);
    const falseFields: unknown = { ...fields, [step]: replaceChild(fields[step]) };
    return context.forger.sign(falseFields as LatticeRecord);
  }

  const fields = selectVariant(truth, sample, step);
  return { ...fields, [step]: replaceChild(fields[step]) };
}

function getChildren(value: unknown): readonly (readonly [string | number, unknown])[] {
  if (Array.isArray(value)) {
    const variants = isPlainObject(value[0]) ? ITEMS_MAX : 1;
    return [...value.slice(0, variants).entries()];
  }
  if (isRecord(value)) return Object.entries(getSignedFields(value));
  return isPlainObject(value) ? Object.entries(value).filter(([name]) => !isDiscriminator(name)) : [];
}

/** Returns the true object, turned into the sample's variant if it lacks the field. */
function selectVariant(truth: unknown, sample: unknown, name: string): Readonly<Record<string, unknown>> {
  const trueFields = isPlainObject(truth) ? truth : {};
  if (name in trueFields || !isPlainObject(sample)) return trueFields;

  const sharedFields = Object.entries(trueFields).filter(([field]) => !isDiscriminator(field));
  return { ...sample, ...Object.fromEntries(sharedFields) };
}
