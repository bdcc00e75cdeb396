/**
 * How much a test tries. `npm test` proves each claim with little; `npm run test:full` proves the same claims with
 * much: more kills, more seeds, more kinds of damage. CI runs both.
 */
import { needs, type Requirement } from './requirements.ts';

const isFull = Reflect.get(globalThis, 'isFullVolume') === true;

export function volume<T>(quick: T, full: T): T {
  return isFull ? full : quick;
}

/** For a claim that is too slow for `npm test`. */
export const FULL_VOLUME: Requirement = { description: '`npm run test:full`', isMet: isFull };
export const itInFull = needs(FULL_VOLUME).it;

/** A seed or an amount that the caller may set: `ROUNDS=200 npm test -- durability`. */
export function integerFromEnv(name: string, whenAbsent: number): number {
  const text = process.env[name] ?? String(whenAbsent);
  if (!/^\d{1,15}$/.test(text)) throw new RangeError(`${name} must be a whole number`);
  return Number(text);
}
