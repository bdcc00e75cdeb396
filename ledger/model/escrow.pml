/*
 * The rules for money and ids (core/draft.ts, core/book.ts), for two sites, one payer and two ids. register.pml shows
 * that each site has one chain, so a step here is one final operation.
 *
 * The model allows more than the code does, which is sound for safety. Any id may arrive at any site at any time, a
 * site that lacks funds may reject, ask or wait, a grant has any size, and a clock shows any time, also an earlier one.
 */
/* Planted bugs: NO_FUNDS_CHECK, NO_ID_CHECK, NO_HOME, NO_DEADLINE, CREDIT_TWICE, CREDITS_PROPOSALS, FORGETS_IDS. */

/* The payer has 2 at site 0 and 3 at site 1. Id n belongs to site n, and has the deadline n + 1. */
#define MONEY 5
#define AMOUNT 3
#define IDS 2
#define EXCHANGES 3
#define DEADLINE(id) ((id) + 1)

short share[2] = { 2, 3 };
byte paid;
byte remembered[2], forgottenUntil[2];
/* by the site that asks */
byte requests[2], grants[2], credits[2];
byte granted[2 * EXCHANGES];
byte outcomes[IDS];           /* known only to the checks */
byte site, id, now, amount;

/* These must never be raised: */
bit overdraft, moneyChanged, idRepeated, settledLate;
/* These must be reachable, or the model proves nothing: */
bit paidWithGrant, forgotten;

#define PEER (1 - site)
#define GRANT(asking, number) granted[(asking) * EXCHANGES + (number)]
#ifdef NO_FUNDS_CHECK
#define CAN_PAY(it) true
#else
#define CAN_PAY(it) ((it) <= share[site])
#endif
#ifdef NO_ID_CHECK
#define IS_USED false
#else
#define IS_USED (remembered[site] >> id & 1 || DEADLINE(id) <= forgottenUntil[site])
#endif
#ifdef NO_HOME
#define IS_HOME true
#else
#define IS_HOME (id == site)
#endif
#ifdef NO_DEADLINE
#define IS_LATE false
#else
#define IS_LATE (now > DEADLINE(id))
#endif
#ifdef CREDIT_TWICE
#define CREDIT(it) (2 * (it))
#else
#define CREDIT(it) (it)
#endif

/* Ends every step. With -DFIND=flag, the search looks for that flag only. */
inline check() {
  overdraft = share[0] < 0 || share[1] < 0;
  amount = 0;
  for (id : 0 .. 2 * EXCHANGES - 1) { amount = amount + granted[id] }
  moneyChanged = share[0] + share[1] + amount + paid != MONEY;
#ifdef FIND
  assert(!FIND);
#else
  assert(!overdraft); assert(!moneyChanged); assert(!idRepeated); assert(!settledLate);
#endif
  overdraft = 0; moneyChanged = 0; idRepeated = 0; settledLate = 0; paidWithGrant = 0; forgotten = 0;
  site = 0; id = 0; now = 0; amount = 0
}

active proctype sites() {
end:
  do
  :: atomic {
      select(site : 0 .. 1); select(id : 0 .. IDS - 1); select(now : 0 .. IDS + 1); select(amount : 0 .. MONEY);
      if
      :: IS_HOME && !IS_USED && outcomes[id] < 2 ->
        remembered[site] = remembered[site] | 1 << id; outcomes[id]++; idRepeated = outcomes[id] > 1;
        if
        :: !IS_LATE && CAN_PAY(AMOUNT) ->
          share[site] = share[site] - AMOUNT; paid = paid + AMOUNT;
          settledLate = now > DEADLINE(id); paidWithGrant = site == 0
        :: else                 /* a rejection */
        fi
      :: requests[site] < EXCHANGES -> requests[site]++
      :: grants[PEER] < requests[PEER] && CAN_PAY(amount) ->
        share[site] = share[site] - amount; GRANT(PEER, grants[PEER]) = amount; grants[PEER]++
      :: credits[site] < grants[site] ->
        share[site] = share[site] + CREDIT(GRANT(site, credits[site])); GRANT(site, credits[site]) = 0; credits[site]++
#ifdef CREDITS_PROPOSALS        /* it reads a grant in a register of its peer, and a rival entry becomes final */
      :: credits[site] == grants[site] && grants[site] < requests[site] && amount <= share[PEER] ->
        share[site] = share[site] + amount; credits[site]++; grants[site]++
#endif
      :: remembered[site] >> id & 1 && now > DEADLINE(id) ->
        remembered[site] = remembered[site] & ~(1 << id); forgotten = 1;
#ifndef FORGETS_IDS
        if :: DEADLINE(id) > forgottenUntil[site] -> forgottenUntil[site] = DEADLINE(id) :: else fi
#endif
      :: else
      fi;
      d_step { check() }
    }
  od
}
