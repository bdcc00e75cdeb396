/*
 * The ledger as a Promela model: two sites, one payer, two transfer ids. One site runs twice, as a process and its
 * clone, and one of its witnesses may lose its disk. `npm run test:system -- ledger/model` searches every interleaving.
 *
 * The model allows more than the code does, which keeps it small and is sound for safety:
 *   - Any id that a process has not seen decided may wait there, sent by a payer or forwarded. A process that lacks
 *     funds may reject, ask or wait, whether or not its peer is reachable.
 *   - A value that was ever stored may reach any witness at any time, or never. So a wiped disk covers every rollback.
 *   - Any process may stand still for any time. That covers a cut and a crash; a restart is a clone that starts late.
 *
 * Witnesses multiply the states, so long chains are searched with -DABSTRACT_APPEND. It replaces the append rule by
 * what the searches with witnesses prove of a slot: any proposal may be stored, and at most one becomes final.
 *
 * It assumes that signatures and hashes hold, that a node keeps rival values side by side, and that If-None-Match is
 * atomic at one node. It does not check progress.
 */

#ifndef CLONED
#define CLONED 0              /* the site that runs twice; 2: none */
#endif
#ifndef SLOTS
#define SLOTS 3               /* entries in a chain; a settlement with granted money needs 3 */
#endif
#ifndef SLOTS_0
#define SLOTS_0 SLOTS         /* entries in the chain of site 0; at most SLOTS */
#endif
#ifndef IDS
#define IDS 2
#endif
#ifndef WITNESSES
#define WITNESSES 2
#endif
#ifndef READS
#define READS WITNESSES       /* witnesses that must show an entry */
#endif
#ifndef LOSSES
#define LOSSES 1              /* disks that are lost or rolled back */
#endif
#ifndef HOMES
#define HOMES 2               /* bit i is the home site of id i */
#endif
/* Planted bugs: NO_READ_BACK, NO_FUNDS_CHECK, NO_ID_CHECK, NO_HOME, CREDIT_TWICE, NO_SUCCESSOR. */

/* The payer has 2 at site 0 and 1 at site 1. Only one of the two transfers can be paid. */
#define MONEY 3
#define AMOUNT 2

/* core/schema.ts. With one account, an entry has at most one request, grant and credit. Number 0 means none. */
typedef Entry {
  unsigned exists : 1;
  unsigned previous : 2;
  unsigned credit : 3; unsigned credited : 3;
  unsigned settled : 2; unsigned rejected : 2;      /* sets of ids */
  unsigned request : 3; unsigned wanted : 3;
  unsigned grant : 3; unsigned granted : 3
}

/* A slot has at most two rival entries. Their hashes are 1 and 2, so a set of them is a bit mask. */
typedef Slot {
  byte sent;                  /* puts that are on their way */
  byte stored;                /* values that some node has accepted */
  byte held[WITNESSES];
  byte final                  /* known only to the checks */
}

/* core/books.ts. Heads and shares are by site; the rest is by requesting site. */
typedef Books {
  byte head[2]; byte hash[2];
  short share[2]; byte paid; byte decided;
  byte requests[2]; byte grants[2]; byte credits[2];
  byte wanted[2]; byte inTransit[2]
}

Entry entries[4 * SLOTS];
Slot slots[2 * SLOTS];
Books books[3];               /* by process: site 0, site 1, the clone */
byte losses;

/* What the final entries say, whatever the processes believe. */
short finalInTransit;
byte finalSettled, finalRejected;

/* Each flag is raised and checked within one step. These must never be raised: */
bit overdraft, moneyChanged, idRepeated, twoFinal, entryLost, appliedNotFinal, honestSiteBlamed, forkWithoutLoss;
/* These must be reachable, or the model proves nothing: */
bit paidWithGrant, adopted, forkStop;

/* Scratch, zero between steps. */
byte i, j, value;
short funds;

#define HOME(id) ((HOMES >> (id)) & 1)
#define COUNT(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define LENGTH(site) ((site) == 0 -> SLOTS_0 : SLOTS)
#define ME books[_pid]
#define SITE (_pid == 2 -> CLONED : _pid)
#define PEER (1 - SITE)
#define NEXT(site) ((site) * SLOTS + ME.head[site])
#define ENTRY(slot, hash) entries[2 * (slot) + (hash) - 1]
#define OWN slots[NEXT(SITE)]
#define DRAFT ENTRY(NEXT(SITE), mine)
#define RIVAL ENTRY(NEXT(SITE), 1)

#ifdef NO_FUNDS_CHECK
#define CAN_PAY(amount) true
#else
#define CAN_PAY(amount) ((amount) <= funds)
#endif
#ifdef NO_ID_CHECK
#define DECIDED 0
#else
#define DECIDED ME.decided
#endif
#ifdef NO_HOME
#define MAY_DECIDE(id) true
#else
#define MAY_DECIDE(id) (HOME(id) == SITE)
#endif
#ifdef CREDIT_TWICE
#define CREDIT(amount) (2 * (amount))
#else
#define CREDIT(amount) (amount)
#endif
#ifdef NO_READ_BACK           /* w=all: a witness acknowledges our value, whatever else it holds */
#define SHOWN(held) ((held) & mine)
#else
#define SHOWN(held) (held)
#endif

/* core/replica.ts: an entry counts if our own append has confirmed it, or a successor names it. */
#define NAMES(slot, by, h) ((slots[slot].stored & (by)) && ENTRY(slot, by).previous == (h))
#define HAS_SUCCESSOR(s, h) (ME.head[s] + 1 < SLOTS && (NAMES(NEXT(s) + 1, 1, h) || NAMES(NEXT(s) + 1, 2, h)))
#ifdef NO_SUCCESSOR
#define COUNTS(s, h) ((s) == SITE -> (confirmed == (h) || HAS_SUCCESSOR(s, h)) : (slots[NEXT(s)].stored & (h)))
#else
#define COUNTS(s, h) ((s) == SITE && confirmed == (h) || HAS_SUCCESSOR(s, h))
#endif
#define IS_EARLY(s, h) (ENTRY(NEXT(s), h).credit > ME.grants[s] || ENTRY(NEXT(s), h).grant > ME.requests[1 - (s)])
#define CAN_APPLY(s, h) (ME.head[s] < SLOTS && COUNTS(s, h) && !IS_EARLY(s, h))
/* A running append does not depend on the books, so entries can wait until it ends or is overtaken. */
#define MAY_APPLY (!mine || HAS_SUCCESSOR(SITE, 1) || HAS_SUCCESSOR(SITE, 2))

/* Ends every step. With -DFIND=flag, the search looks for that flag only. */
inline check() {
#ifdef FIND
  assert(!FIND);
#else
  assert(!overdraft); assert(!moneyChanged); assert(!idRepeated); assert(!twoFinal); assert(!entryLost);
  assert(!appliedNotFinal); assert(!honestSiteBlamed); assert(!forkWithoutLoss);
#endif
  overdraft = 0; moneyChanged = 0; idRepeated = 0; twoFinal = 0; entryLost = 0;
  appliedNotFinal = 0; honestSiteBlamed = 0; forkWithoutLoss = 0;
  paidWithGrant = 0; adopted = 0; forkStop = 0;
  i = 0; j = 0; value = 0; funds = 0
}

inline erase(e) {
  e.exists = 0; e.previous = 0; e.credit = 0; e.credited = 0; e.settled = 0; e.rejected = 0;
  e.request = 0; e.wanted = 0; e.grant = 0; e.granted = 0
}

/* core/proposal.ts: credits, then transfers and requests, then grants. */
inline propose() {
  mine = (RIVAL.exists -> 2 : 1);
  DRAFT.exists = 1; DRAFT.previous = ME.hash[SITE];
  if
  :: ME.grants[SITE] > ME.credits[SITE] -> DRAFT.credit = ME.grants[SITE]; DRAFT.credited = ME.inTransit[SITE]
  :: else
  fi;
  funds = ME.share[SITE] + CREDIT(DRAFT.credited);
  for (i : 0 .. IDS - 1) {
    if
    :: skip
    :: MAY_DECIDE(i) && !(DECIDED >> i & 1) ->
      if
      :: CAN_PAY(AMOUNT) -> DRAFT.settled = DRAFT.settled | 1 << i; funds = funds - AMOUNT
      :: !CAN_PAY(AMOUNT) -> DRAFT.rejected = DRAFT.rejected | 1 << i
      :: !CAN_PAY(AMOUNT) && !DRAFT.request && ME.requests[SITE] == ME.grants[SITE] ->
        DRAFT.request = ME.requests[SITE] + 1; DRAFT.wanted = AMOUNT - funds
      fi
    fi
  }
  if
  :: ME.requests[PEER] > ME.grants[PEER] ->
    DRAFT.grant = ME.requests[PEER];
    if
    :: skip                   /* it keeps the money, or was asked only for an answer */
    :: funds > 0 -> DRAFT.granted = MIN(funds, MAX(ME.wanted[PEER], funds / 2))
    fi
  :: else
  fi
}

#define HAS_OPERATIONS(e) (e.credit || e.settled || e.rejected || e.request || e.grant)
#define SAME(field) (DRAFT.field == RIVAL.field)

/* core/site.ts, #append */
inline startAppend() {
  if
  :: !HAS_OPERATIONS(DRAFT) && !owesSuccessor && !OWN.stored -> erase(DRAFT); mine = 0
  :: else ->
    if                        /* equal entries have equal hashes and signatures */
    :: mine == 2 && SAME(previous) && SAME(credit) && SAME(credited) && SAME(settled) && SAME(rejected) &&
       SAME(request) && SAME(wanted) && SAME(grant) && SAME(granted) -> erase(DRAFT); mine = 1
    :: else
    fi;
    if                        /* without a clone there is no rival, so the witnesses only add delay */
    :: SITE != CLONED -> OWN.stored = mine; confirm(mine)
#ifdef ABSTRACT_APPEND
    :: else -> OWN.stored = OWN.stored | mine
#else
    :: else
#endif
    fi
  fi
}

/* chains.ts, append: one read of a round. Other steps may come between two reads. */
inline readWitness(w) {
  if                          /* replication, which matters only when somebody looks */
  :: skip
  :: OWN.stored & ~OWN.held[w] & 1 -> OWN.held[w] = OWN.held[w] | 1
  :: OWN.stored & ~OWN.held[w] & 2 -> OWN.held[w] = OWN.held[w] | 2
  :: OWN.stored == 3 && !OWN.held[w] -> OWN.held[w] = 3
  fi;
  d_step {
    asked = asked | 1 << w; seen = seen | SHOWN(OWN.held[w]); sawEmpty = sawEmpty || !SHOWN(OWN.held[w]);
    if
    :: COUNT(asked) == READS ->
      if
      :: seen == 3 -> isForked = 1; mine = 0; forkStop = 1; forkWithoutLoss = !losses
      :: seen != 3 && !sawEmpty -> adopted = seen != mine; confirm(seen)
      :: seen == 0 -> OWN.sent = OWN.sent | mine
      :: else
      fi;
      asked = 0; seen = 0; sawEmpty = 0
    :: else
    fi
  }
}

#define FINAL ENTRY(NEXT(SITE), OWN.final)

/* An append returns this entry as final. From now on, payers may be told its outcomes. */
inline confirm(h) {
  confirmed = h; mine = 0;
  if
  :: OWN.final -> twoFinal = OWN.final != confirmed
  :: else ->
    OWN.final = confirmed;
    idRepeated = (FINAL.settled & (finalSettled | finalRejected)) || (FINAL.rejected & finalSettled);
    finalSettled = finalSettled | FINAL.settled; finalRejected = finalRejected | FINAL.rejected;
    moneyChanged = FINAL.credited > finalInTransit;
    finalInTransit = finalInTransit - FINAL.credited + FINAL.granted
  fi
}

#define IT ENTRY(NEXT(j), value)

/* core/books.ts, apply: entry `value` of site j. Where the code stops at a violation, this raises honestSiteBlamed. */
inline apply() {
  appliedNotFinal = slots[NEXT(j)].final != value;
  honestSiteBlamed = IT.previous != ME.hash[j] || HAS_SUCCESSOR(j, 3 - value) ||
    ((IT.settled | IT.rejected) & DECIDED) ||
    IT.credit && (IT.credit != ME.credits[j] + 1 || IT.credited != ME.inTransit[j]) ||
    IT.request && IT.request != ME.requests[j] + 1 ||
    IT.grant && IT.grant != ME.grants[1 - j] + 1;
  paidWithGrant = IT.settled && IT.credited && ME.share[j] < AMOUNT;

  ME.share[j] = ME.share[j] + CREDIT(IT.credited) - AMOUNT * COUNT(IT.settled) - IT.granted;
  ME.paid = ME.paid + AMOUNT * COUNT(IT.settled);
  ME.decided = ME.decided | IT.settled | IT.rejected;
  if :: IT.credit -> ME.credits[j]++; ME.inTransit[j] = 0 :: else fi;
  if :: IT.request -> ME.requests[j]++; ME.wanted[j] = IT.wanted :: else fi;
  if :: IT.grant -> ME.grants[1 - j]++; ME.wanted[1 - j] = 0; ME.inTransit[1 - j] = IT.granted :: else fi;
  overdraft = ME.share[j] < 0;
  moneyChanged = moneyChanged || ME.share[0] + ME.share[1] + ME.inTransit[0] + ME.inTransit[1] + ME.paid != MONEY;

  if                          /* a successor also ends a fork, and makes a running append irrelevant */
  :: j == SITE ->
    owesSuccessor = HAS_OPERATIONS(IT);
    mine = 0; confirmed = 0; isForked = 0; asked = 0; seen = 0; sawEmpty = 0
  :: else
  fi;
  ME.hash[j] = value; ME.head[j]++;
  forget(NEXT(j) - 1, ME.head[j])
}

/* Clears what no process will read again, so that states merge. */
inline forget(slot, sequence) {
  if
  :: books[j].head[j] >= sequence && (j != CLONED || books[2].head[j] >= sequence) ->
    slots[slot].sent = 0;
    for (i : 0 .. WITNESSES - 1) { slots[slot].held[i] = 0 }
    if
    :: books[1 - j].head[j] >= sequence && (CLONED == 2 || books[2].head[j] >= sequence) ->
      slots[slot].stored = 0; slots[slot].final = 0; erase(ENTRY(slot, 1)); erase(ENTRY(slot, 2))
    :: else
    fi
  :: else
  fi
}

#if CLONED == 2
#define PROCESSES 2
#else
#define PROCESSES 3
#endif

active [PROCESSES] proctype process() {
  byte mine;                  /* the hash of the proposal that is being appended */
  byte asked, seen;           /* in this round of reads: the witnesses, and their values */
  byte confirmed;             /* the final entry of the next slot, until it is applied */
  bit sawEmpty, isForked, owesSuccessor;

  d_step { ME.share[0] = 2; ME.share[1] = MONEY - 2 }
end:
  do
  :: atomic {
      if
      :: !mine && !confirmed && !isForked && ME.head[SITE] < LENGTH(SITE) -> propose(); d_step { startAppend() }
#ifdef ABSTRACT_APPEND
      :: mine && (OWN.stored & 1) && OWN.final != 2 -> confirm(1)
      :: mine && (OWN.stored & 2) && OWN.final != 1 -> confirm(2)
#else
      :: mine ->
        if :: !(asked & 1) -> i = 0 :: !(asked & 2) -> i = 1 :: WITNESSES > 2 && !(asked & 4) -> i = 2 fi;
        readWitness(i)
#endif
      :: MAY_APPLY && CAN_APPLY(0, 1) -> j = 0; value = 1
      :: MAY_APPLY && CAN_APPLY(0, 2) -> j = 0; value = 2
      :: MAY_APPLY && CAN_APPLY(1, 1) -> j = 1; value = 1
      :: MAY_APPLY && CAN_APPLY(1, 2) -> j = 1; value = 2
      fi;
      d_step {
        if :: !value && confirmed && !IS_EARLY(SITE, confirmed) -> j = SITE; value = confirmed :: else fi;
        if :: value -> apply() :: else fi;
        check()
      }
    }
  od
}

#if CLONED != 2 && !defined(ABSTRACT_APPEND)
#if SLOTS > 3
#error the lattice below has puts for three slots
#endif

/* The slots of the cloned site that one of its processes has yet to apply. */
#define FIRST_OPEN (CLONED * SLOTS + MIN(books[CLONED].head[CLONED], books[2].head[CLONED]))
#define LAST_OPEN (CLONED * SLOTS + SLOTS - 1)

/* A put with If-None-Match at the first witness. It may arrive at any time, also after its sender has given up. */
#define CAN_PUT(n, h) ((n) < SLOTS && (slots[CLONED * SLOTS + (n)].sent & (h)) && !slots[CLONED * SLOTS + (n)].held[0])
inline put(n, h) {
  slots[CLONED * SLOTS + n].held[0] = h;
  slots[CLONED * SLOTS + n].stored = slots[CLONED * SLOTS + n].stored | h
}

inline loseDisk(w) {
  losses++;
  for (i : FIRST_OPEN .. LAST_OPEN) {
    slots[i].held[w] = 0;
    value = 0;
    for (j : 0 .. WITNESSES - 1) { value = value | slots[i].held[j] }
    entryLost = entryLost || (slots[i].final & ~value)
  }
  check()
}

active proctype lattice() {
end:
  do
  :: d_step { CAN_PUT(0, 1) -> put(0, 1) }
  :: d_step { CAN_PUT(0, 2) -> put(0, 2) }
  :: d_step { CAN_PUT(1, 1) -> put(1, 1) }
  :: d_step { CAN_PUT(1, 2) -> put(1, 2) }
  :: d_step { CAN_PUT(2, 1) -> put(2, 1) }
  :: d_step { CAN_PUT(2, 2) -> put(2, 2) }
  :: d_step { losses < LOSSES -> loseDisk(0) }
  :: d_step { losses < LOSSES -> loseDisk(1) }
#if WITNESSES > 2
  :: d_step { losses < LOSSES -> loseDisk(2) }
#endif
  od
}
#endif
