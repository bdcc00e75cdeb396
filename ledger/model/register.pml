/*
 * How the processes of one site agree on its entries (core/proposer.ts). `npm run test:system -- ledger/model` searches
 * every interleaving. A process may stand still for any time, which covers cuts, crashes and late messages; a restart
 * is a process that starts late. A read and a write with If-Match are one atomic step. It does not check progress.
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
/* -DREPLACE: the first process's entry replaces all witnesses but one.
   Planted bugs: NO_FENCING, NO_CONDITION, NO_ADOPTION, NO_PUBLISHING, KEEPS_BALLOT. */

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

/* These must never be raised: */
bit twoFinal, entryLost;
/* These must be reachable, or the model proves nothing: */
bit adopted, replaced;

#define COUNT(set) ((set & 1) + (set >> 1 & 1) + (set >> 2 & 1) + (set >> 3 & 1) + (set >> 4 & 1))
#ifdef NO_FENCING
#define MAY_WRITE true
#else
#define MAY_WRITE (promised[w] <= mine)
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
    if :: entryLost -> break :: else fi
  }
#ifdef FIND
  assert(!FIND);
#else
  assert(!twoFinal); assert(!entryLost);
#endif
  twoFinal = 0; entryLost = 0; adopted = 0; replaced = 0; w = 0; i = 0
}

inline advance() {
  head++; proposal = 0; accepts = 0; checked = 0;
#if defined(REPLACE) && !defined(KEEPS_BALLOT)
  if :: head == 1 && FIRST -> mine = mine + PROCESSES; promises = 0 :: else fi
#endif
}

active [PROCESSES] proctype process() {
  byte mine = _pid + 1, head, proposal;
  byte promises, accepts;     /* sets of registers */
  byte checked;               /* without If-Match: those whose promise it has read, and that it will overwrite */
  byte topSequence, topBallot, topValue;
end:
  do
  :: atomic {
      head < SLOTS;
      select(w : 0 .. WITNESSES - 1); w = w + FIRST;
      if
      :: !proposal && !(promises >> w & 1) && MAY_WRITE ->
        promised[w] = mine; promises = promises | 1 << w;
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
      :: proposal && !(accepts >> w & 1) && (MAY_WRITE || checked >> w & 1) ->
        promised[w] = mine; ballot[w] = mine; sequence[w] = head + 1; value[w] = proposal;
        accepts = accepts | 1 << w;
        if
        :: COUNT(accepts) >= QUORUM ->
          twoFinal = final[head + 1] && final[head + 1] != proposal; replaced = FIRST > 0;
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
