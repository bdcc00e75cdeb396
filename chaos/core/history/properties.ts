/** What a run is judged by. Its history records this, so that anybody can judge it again in the same way. */
import { z } from 'zod';
import { Name } from '../util/files.ts';

/** By name: `true`, or a budget in ms. */
export const RunClaims = z.record(Name, z.union([z.literal(true), z.number().min(0)])).readonly();
export type RunClaims = z.infer<typeof RunClaims>;

/** By the name of a checker that is switched off: why. */
export const Exceptions = z.record(Name, z.string().min(1).max(1_000)).readonly();
export type Exceptions = z.infer<typeof Exceptions>;

export interface Properties {
  readonly claims: RunClaims;
  readonly exceptions: Exceptions;
}

/** @returns null if the claim is not made, or has no budget */
export function findBudgetMs(claims: RunClaims, name: string): number | null {
  const claim = claims[name];
  return typeof claim === 'number' ? claim : null;
}
