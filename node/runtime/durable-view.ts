/**
 * What may be shown while the store refuses writes, so that nobody waits for a disk that may stay full for hours, and
 * nobody sees what a crash could undo. Readers see each key as the disk has it. Members get no record that is not
 * durable, and no version vector: from a dot in the vector without its record they would conclude that the record was
 * replaced.
 */
import type { Effect } from '../protocol/inputs-effects.ts';
import type { Digest, RecordId } from '../protocol/ids.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { versionOf, viewOf, type KeyView } from '../protocol/state/key-view.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import { recordsOf } from '../protocol/sync/messages.ts';

/** A key at one moment. */
export interface Seen {
  readonly view: KeyView | null;
  readonly version: string | null;
}

/** @param live the key's live records at that moment */
export function seenOf(key: string, live: readonly SignedRecord[]): Seen {
  return { view: viewOf(key, live), version: versionOf(live) };
}

/** Effects that carry records, or wait for them. */
export type RecordEffect = Extract<Effect, { readonly type: 'publish' | 'send-request' | 'send-response' }>;

/** The effect with the root that the disk has. From an equal root, a member concludes that its records are stored. */
export function withRoot(effect: RecordEffect, root: Digest): RecordEffect {
  if (effect.type === 'send-request') return { ...effect, message: { ...effect.message, root } };
  if (effect.type === 'publish' || effect.message.type === 'refused') return effect;
  return { ...effect, message: { ...effect.message, root } };
}

/** The effect without the records that are not durable; null when nothing is left to tell. */
export function withoutUndurable(
  effect: RecordEffect,
  undurable: ReadonlySet<RecordId>,
): RecordEffect | null {
  const durable = <R extends SignedRecord>(records: readonly R[]): readonly R[] =>
    records.filter(({ id }) => !undurable.has(id));
  switch (effect.type) {
    case 'publish': {
      const records = durable(effect.records);
      return records.length === 0 ? null : { ...effect, records };
    }
    case 'send-request': {
      const { message } = effect;
      if (message.type === 'delta')
        return { ...effect, message: { ...message, records: durable(message.records) } };
      // Without its records the question would be answered as if they had been accepted.
      const offered = recordsOf(message);
      return durable(offered).length < offered.length ? null : effect;
    }
    case 'send-response': {
      const { message } = effect;
      switch (message.type) {
        case 'missing': {
          const records = durable(message.records);
          return { ...effect, message: { ...message, vector: CLAIM_NOTHING, records } };
        }
        case 'transferred':
          return { ...effect, message: { ...message, records: durable(message.records) } };
        // From our live records the member would conclude that everything else was replaced.
        case 'differences':
          return { ...effect, message: { type: 'refused', reason: 'not_durable' } };
        case 'refused':
          return effect;
      }
    }
  }
}

const CLAIM_NOTHING = new VersionVector();
