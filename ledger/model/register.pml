/*
 * How the processes of one site agree on its entries (core/proposer.ts). `npm run test:system -- ledger/test/model` searches
 * every interleaving. A process may stand still for any time, which covers cuts, crashes and late messages; a restart
 * is a process that starts late. A read and a write with If-Match are one atomic step. It does not check progress.
 *
 * This folder holds the ledger's models for the model checker Spin. Read this file first, and then escrow.pml, which
 * models the rules for money.
 */
#ifndef WITNESSES
#define WITNESSES 3
#endif
#ifndef QUORUM
#define QUORUM (WITNESSES / 2 + 1)
#endif
#ifndef PROCESSES
#define PROCESSES 2
#endif
#ifndef SLOTS
#define SLOTS 2               /* entries in the chain */
#endif
#ifndef LOSSES
#define LOSSES 0              /* registers that are emptied unnoticed */
#endif
#ifndef NOTICED
#define NOTICED 0             /* losses that a witness notices, at any moment and at any witnesses */
#endif
#ifndef BALLOTS
#define BALLOTS 3             /* of each process, if there are such losses */
#endif
/* -DREPLACE: the first process's entry replaces all witnesses but one.
   Planted bugs: NO_FENCING, NO_CONDITION, NO_ADOPTION, NO_PUBLISHING, KEEPS_BALLOT, and after a noticed loss:
   VOTES_AFTER_LOSS (as release 2.0 does), RESTORES_FROM_ONE, RESTORES_NO_ENTRY, IGNORES_RESTORATION. */

#ifdef REPLACE
#define REGISTERS (2 * WITNESSES - 1)
#define FIRST (head > 0 && final[1] == 1 -> WITNESSES - 1 : 0)
#else
#define REGISTERS WITNESSES
#define FIRST 0
#endif

/* A value is the ballot that first proposed it. */
byte promised[REGISTERS], ballot[REGISTERS], sequence[REGISTERS], value[REGISTERS];
byte final[SLOTS + 1];        /* known only to the checks */
bit published[SLOTS + 1];
byte losses, w, i;
/* A noticed loss gives the store a new incarnation. The register is lost until it is written for that incarnation. */
byte incarnation[REGISTERS], writtenFor[REGISTERS];
byte restoration[REGISTERS];  /* the last ballot that was taken to restore a register */
byte noticed;

/* These must never be raised: */
bit twoFinal, entryLost;
/* These must be reachable, or the model proves nothing: */
bit adopted, replaced, restoredVotes, restoredTwice;

#define COUNT(set) ((set & 1) + (set >> 1 & 1) + (set >> 2 & 1) + (set >> 3 & 1) + (set >> 4 & 1))
#define LOST(w) (writtenFor[w] != incarnation[w])
#define COUNT_LOST (LOST(0) + LOST(1) + LOST(2))
#ifdef NO_FENCING
#define MAY_WRITE true
#else
#define MAY_WRITE (promised[w] <= mine)
#endif
#ifdef VOTES_AFTER_LOSS
#define IS_LOST false
#define HAS_CHANGED false
#else
#define IS_LOST (writtenFor[w] != incarnation[w])
#ifdef IGNORES_RESTORATION
#define HAS_CHANGED (knownIncarnation[w] != incarnation[w])
#else
#define HAS_CHANGED (knownIncarnation[w] != incarnation[w] || knownRestoration[w] != restoration[w])
#endif
#endif
#define MAY_VOTE (!IS_LOST && !HAS_CHANGED && MAY_WRITE)
#ifdef FEW_BALLOTS            /* for a smaller search: a process takes a new ballot only when it must */
#define MAY_START_AGAIN HAS_CHANGED
#else
#define MAY_START_AGAIN true
#endif
#ifdef RESTORES_FROM_ONE
#define MAY_RESTORE (promises != 0)
#else
#define MAY_RESTORE (COUNT(promises) >= QUORUM)
#endif
#ifdef NO_ADOPTION
#define IS_UNFINISHED false
#else
#define IS_UNFINISHED (topSequence == head + 1)
#endif
#ifdef NO_PUBLISHING
#define MAY_GO_ON true
#else
#define MAY_GO_ON (head == 0 || published[head])
#endif

/* Ends every step. With -DFIND=flag, the search looks for that flag only. */
inline check() {
  for (i : 1 .. SLOTS) {
    entryLost = final[i] && !published[i];
    for (w : 0 .. REGISTERS - 1) { entryLost = entryLost && !(sequence[w] == i && value[w] == final[i]) }
#if NOTICED > 1               /* A majority may lose an entry. The site must then decide no other one. */
    entryLost = entryLost && COUNT_LOST < QUORUM;
#endif
    if :: entryLost -> break :: else fi
  }
#ifdef FIND
  assert(!FIND);
#else
  assert(!twoFinal); assert(!entryLost);
#endif
  twoFinal = 0; entryLost = 0; adopted = 0; replaced = 0; restoredVotes = 0; restoredTwice = 0; w = 0; i = 0
}

inline advance() {
  head++; proposal = 0; accepts = 0; checked = 0;
#if defined(REPLACE) && !defined(KEEPS_BALLOT)
  if :: head == 1 && FIRST -> mine = mine + PROCESSES; promises = 0 :: else fi
#endif
}

/* Votes for the earlier ballot no longer count. */
inline takeBallot() {
  mine = mine + PROCESSES; promises = 0; accepts = 0; proposal = 0; topSequence = 0; topBallot = 0; topValue = 0
}

/* A process that knows of a lost register marks each register that it writes. */
inline promise() {
  promised[w] = mine;
  if :: knownLost -> restoration[w] = mine; knownRestoration[w] = mine :: else fi
}

active [PROCESSES] proctype process() {
  byte mine = _pid + 1, head, proposal;
  byte promises, accepts;     /* sets of registers */
  byte checked;               /* without If-Match: those whose promise it has read, and that it will overwrite */
  byte topSequence, topBallot, topValue;
  byte knownIncarnation[REGISTERS], knownRestoration[REGISTERS];
  byte knownLost;             /* the set of registers that were lost when it took its ballot */
end:
  do
  :: atomic {
      head < SLOTS;
      select(w : 0 .. WITNESSES - 1); w = w + FIRST;
      if
#if NOTICED
      :: mine <= (BALLOTS - 1) * PROCESSES && MAY_START_AGAIN ->     /* It reads a register, and takes a ballot. */
        knownIncarnation[w] = incarnation[w]; knownRestoration[w] = restoration[w];
        knownLost = knownLost & ~(1 << w) | IS_LOST << w;
        takeBallot()
      :: IS_LOST && !HAS_CHANGED && MAY_RESTORE ->
        promise(); writtenFor[w] = incarnation[w]; restoredTwice = incarnation[w] > 1;
#ifndef RESTORES_NO_ENTRY
        sequence[w] = topSequence; ballot[w] = topBallot; value[w] = topValue
#endif
      :: noticed < NOTICED && w <= noticed ->     /* The witnesses are alike, so this order loses no case. */
        noticed++; incarnation[w]++; promised[w] = 0; ballot[w] = 0; sequence[w] = 0; value[w] = 0; restoration[w] = 0
#endif
      :: !proposal && !(promises >> w & 1) && MAY_VOTE ->
        promise(); promises = promises | 1 << w;
        if
        :: sequence[w] > topSequence || sequence[w] == topSequence && ballot[w] > topBallot ->
          topSequence = sequence[w]; topBallot = ballot[w]; topValue = value[w]
        :: else
        fi
      :: !proposal && COUNT(promises) >= QUORUM && topSequence <= head + 1 && MAY_GO_ON ->
        adopted = IS_UNFINISHED; proposal = (IS_UNFINISHED -> topValue : mine)
#ifdef NO_CONDITION
      :: proposal && MAY_WRITE -> checked = checked | 1 << w
#endif
      :: proposal && !(accepts >> w & 1) && (MAY_VOTE || checked >> w & 1) ->
        promise(); ballot[w] = mine; sequence[w] = head + 1; value[w] = proposal;
        accepts = accepts | 1 << w;
        if
        :: COUNT(accepts) >= QUORUM ->
          twoFinal = final[head + 1] && final[head + 1] != proposal; replaced = FIRST > 0;
          restoredVotes = incarnation[w] > 0;
#if NOTICED
          topSequence = head + 1; topBallot = mine; topValue = proposal;
#endif
          final[head + 1] = proposal; advance()
        :: else
        fi
      :: head > 0 -> published[head] = 1
      :: published[head + 1] -> advance()
      :: losses < LOSSES -> losses++; promised[w] = 0; ballot[w] = 0; sequence[w] = 0; value[w] = 0
      :: else
      fi;
      d_step { check() }
    }
  od
}
