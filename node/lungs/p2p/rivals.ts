/** A second claim on an address. The address book checks it with a few dials. */
import type { NodeId } from '../../protocol/ids.ts';

/** Another member that is said to be at an address. */
export interface Rival {
  readonly peer: NodeId;
  /** dials that may still check that */
  dials: number;
  /** whether it said so itself */
  readonly isAnnouncer: boolean;
  /** whether further members are said to be there. Their ids are not kept, so the dials are made in any case */
  readonly hasOthers: boolean;
}

/** A new claim cancels no dial that an earlier one is owed, and hearsay does not replace an announcement. */
export function nextRival(last: Rival | null, peer: NodeId, isAnnouncer: boolean, dials: number): Rival {
  if (last === null) return { peer, dials, isAnnouncer, hasOthers: false };
  const isKept = last.isAnnouncer && !isAnnouncer;
  const hasOthers = last.peer === peer ? last.hasOthers && last.dials > 0 : isKept || last.dials > 0;
  return isKept ? { ...last, dials, hasOthers } : { peer, dials, isAnnouncer, hasOthers };
}
