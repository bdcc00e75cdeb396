/**
 * Defines the properties against which a run is checked: the claims that the system must satisfy, and the checkers that
 * are switched off. The history of a run records these properties, so that anybody can check the run again in the same
 * way.
 */
import { z } from 'zod';
import { Name } from '../util/files.ts';

/** The claims of a run, by name. The value is `true`, or a time budget in ms for a claim that limits a duration. */
export const RunClaims = z.record(Name, z.union([z.literal(true), z.number().min(0)])).readonly();
export type RunClaims = z.infer<typeof RunClaims>;

/** Maps the name of each checker that is switched off to the reason for switching it off. */
export const Exceptions = z.record(Name, z.string().min(1).max(1_000)).readonly();
export type Exceptions = z.infer<typeof Exceptions>;

export interface RunProperties {
  readonly claims: RunClaims;
  readonly exceptions: Exceptions;
}

/** Returns the time budget of a claim, or null if the run does not make this claim or the claim has no budget. */
export function findBudgetMs(claims: RunClaims, claimName: string): number | null {
  const claim = claims[claimName];
  return typeof claim === 'number' ? claim : null;
}
