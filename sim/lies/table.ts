/**
 * Lists all lies by name. A lie is one kind of misbehaviour of a malicious cluster member. The simulator, the chaos lab
 * and the tests of real nodes all select their lies from this table.
 *
 * Each entry creates the functions that falsify the member's messages, and ../message-falsifier.ts applies those
 * functions. The other files in this folder implement the lies.
 */
import type { LieDependencies, Falsifications } from '../message-falsifier.ts';
import { falsifyAtRandom } from './random-falsifier.ts';
import { forgeSeals, omitForeignCommits, reorderCommitChain, withholdOwnCommits } from './commits.ts';
import {
  floodKeyWithConflicts,
  reuseSequenceNumber,
  fillRecordContext,
  inventAuthors,
  inventMembers,
} from './floods.ts';
import {
  acknowledgeForOtherMembers,
  claimAllRecordsReplaced,
  echoReceiverState,
  replayFirstAcknowledgement,
  reportWrongTime,
} from './false-claims.ts';

export const LIES = {
  /** Claims to have already replaced every record that other members send. */
  covers: claimAllRecordsReplaced,
  /** Claims to have the same state as the member that receives the message. */
  echoes: echoReceiverState,
  /** Acknowledges writes in the names of other members. */
  acknowledges: acknowledgeForOtherMembers,
  /** Reports a time that is ten minutes ahead. */
  'wrong-time': reportWrongTime,
  /** Admits a hundred members that do not exist. */
  'invents-members': inventMembers,
  /** Spreads the records of 4,200 authors that do not exist. */
  'invents-authors': inventAuthors,
  /** Signs a thousand different records with the same sequence number. */
  equivocates: reuseSequenceNumber,
  /** Makes two thousand conflicting writes to one key. */
  crowds: floodKeyWithConflicts,
  /** Writes a record that claims to replace the writes of 255 authors that do not exist. */
  locks: fillRecordContext,
  /**
   * Sends records whose proof of belonging to a commit has a wrong hash. A commit is a group of records with one
   * signature.
   */
  'forges-path': (dependencies) => forgeSeals('path', dependencies),
  /** Claims that commits of three records have four records. */
  miscounts: (dependencies) => forgeSeals('count', dependencies),
  /** Signs a chain of commits that runs backwards and forks. */
  reorders: reorderCommitChain,
  /** Sends one of its commits to no member, and another commit to only one member. */
  withholds: withholdOwnCommits,
  /** Claims to have the commits of other authors, but does not pass some of them on. */
  omits: omitForeignCommits,
  /** Repeats its first acknowledgement for all later writes. */
  replays: replayFirstAcknowledgement,
  /** Falsifies all kinds of message, each time in a randomly chosen manner. */
  anything: falsifyAtRandom,
} as const satisfies Readonly<Record<string, (dependencies: LieDependencies) => Falsifications>>;

export type LieName = keyof typeof LIES;
export const LIE_NAMES = Object.keys(LIES) as readonly LieName[];

export function isLieName(name: string): name is LieName {
  return Object.hasOwn(LIES, name);
}
