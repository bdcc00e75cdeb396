/**
 * Lists all lies by name. A lie is one kind of misbehaviour of a malicious cluster member. The simulator, the chaos lab
 * and the tests of real nodes all select their lies from this table.
 *
 * Each entry creates the functions that falsify the member's messages, and ../message-falsifier.ts applies those
 * functions. The other files in this folder implement the lies.
 */
import type { LiarModules, Lies } from '../liar.ts';
import { anything } from './anything.ts';
import { forgesSeal, omitsCommits, reordersChain, withholdsCommits } from './commits.ts';
import { crowdsKey, equivocates, fillsContext, inventsAuthors, inventsMembers } from './floods.ts';
import {
  acknowledgesForAll,
  coversAll,
  echoes,
  replaysAcknowledgement,
  tellsWrongTime,
} from './false-claims.ts';

export const LIES = {
  /** Claims to have already replaced every record that other members send. */
  covers: coversAll,
  /** Claims to have the same state as the member that receives the message. */
  echoes,
  /** Acknowledges writes in the names of other members. */
  acknowledges: acknowledgesForAll,
  /** Reports a time that is ten minutes ahead. */
  'wrong-time': tellsWrongTime,
  /** Admits a hundred members that do not exist. */
  'invents-members': inventsMembers,
  /** Spreads the records of 4,200 authors that do not exist. */
  'invents-authors': inventsAuthors,
  /** Signs a thousand different records with the same sequence number. */
  equivocates,
  /** Makes two thousand conflicting writes to one key. */
  crowds: crowdsKey,
  /** Writes a record that claims to replace the writes of 255 authors that do not exist. */
  locks: fillsContext,
  /**
   * Sends records with a wrong hash in the proof that links them to their commit (a group of records with one
   * signature).
   */
  'forges-path': (dependencies) => forgesSeal('path', dependencies),
  /** Claims that commits of three records have four records. */
  miscounts: (dependencies) => forgesSeal('count', dependencies),
  /** Signs a chain of commits that runs backwards and forks. */
  reorders: reordersChain,
  /** Sends one of its commits to no member, and another commit to only one member. */
  withholds: withholdsCommits,
  /** Claims to have the commits of other authors, but does not pass some of them on. */
  omits: omitsCommits,
  /** Repeats its first acknowledgement for all later writes. */
  replays: replaysAcknowledgement,
  /** Falsifies all kinds of message, each time in a randomly chosen manner. */
  anything,
} as const satisfies Readonly<Record<string, (dependencies: LiarModules) => Lies>>;

export type LieName = keyof typeof LIES;
export const LIE_NAMES = Object.keys(LIES) as readonly LieName[];

export function isLie(name: string): name is LieName {
  return Object.hasOwn(LIES, name);
}
