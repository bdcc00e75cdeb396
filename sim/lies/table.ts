/** Every way to lie that the simulator, the chaos lab and the tests of real nodes know, by name. */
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
  /** says that it has replaced whatever others offer */
  covers: coversAll,
  /** says that it has the same state as whoever listens */
  echoes,
  /** acknowledges writes in the names of all members */
  acknowledges: acknowledgesForAll,
  /** says that its clock is ten minutes ahead */
  'wrong-time': tellsWrongTime,
  /** admits a hundred members that do not exist */
  'invents-members': inventsMembers,
  /** spreads records of 4,200 authors that do not exist */
  'invents-authors': inventsAuthors,
  /** signs a thousand records under one sequence number */
  equivocates,
  /** makes two thousand concurrent writes to one key */
  crowds: crowdsKey,
  /** writes a record whose context names 255 authors that do not exist */
  locks: fillsContext,
  /** sends records with a wrong hash in their path */
  'forges-path': (modules) => forgesSeal('path', modules),
  /** says that commits of three records have four */
  miscounts: (modules) => forgesSeal('count', modules),
  /** signs a chain of commits that runs backwards and forks */
  reorders: reordersChain,
  /** sends one of its commits to nobody, and another to one member only */
  withholds: withholdsCommits,
  /** claims commits of other authors, and does not pass them on */
  omits: omitsCommits,
  /** repeats its first acknowledgement for all later writes */
  replays: replaysAcknowledgement,
  /** lies in every message, each time in another way */
  anything,
} as const satisfies Readonly<Record<string, (modules: LiarModules) => Lies>>;

export type LieName = keyof typeof LIES;
export const LIE_NAMES = Object.keys(LIES) as readonly LieName[];

export function isLie(name: string): name is LieName {
  return Object.hasOwn(LIES, name);
}
