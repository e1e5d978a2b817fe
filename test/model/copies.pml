/*
 * A Spin model of the set of current copies (daemon/lease/copy-set.ts), with one storage on two hosts. It asserts that a
 * host that acquires the lease without force has every write, except those within the limit before a holder crashed.
 * After a park or a release, it has all of them. Each mutant in runs.ts breaks one rule with a `-D` option.
 *
 * The model takes as given what lease.pml shows: there is one holder at a time, epochs rise, and a grant expires before
 * the voters have changed twice. It leaves out ballots and expiry times, so a voter may answer a candidate at any time,
 * even while the lease is held.
 * - A set that was sent may reach any voter at any time, any number of times, or never. A voter's response counts from
 *   when it is sent, and its recipient acts on a quorum of responses at any later time.
 * - The holder may write any set that the rules allow, at any time. That it removes a late standby, and writes its set
 *   again to new voters, only keeps the workload from being frozen. The simulator checks both.
 * - An age is either within the limit or over it. The limit is the allowed lag plus the time to store a set.
 * - A candidate checks the sets in the promises and again those in the acceptances. The first check only avoids useless
 *   attempts, so promises are left out, except for the mutants that depend on them.
 * - Host 0 has just acquired the lease in epoch 1. All voters have the previous holder's set, which lists both hosts.
 */
#ifndef K
#define K 1 /* attempts to acquire the lease */
#endif
#ifndef SETS
#define SETS 2 /* sets that the holders write */
#endif
#ifndef RESTARTS
#define RESTARTS 0 /* voter restarts */
#endif
/* Bitmasks of the voters in the first, second and third configuration. */
#ifndef FIRST
#define FIRST 7
#endif
#ifndef PATH1
#define PATH1 0
#endif
#ifndef PATH2
#define PATH2 0
#endif

#define BIT(i) (1 << (i))
#define COUNT(m) (((m) & 1) + ((m) >> 1 & 1) + ((m) >> 2 & 1))
#define VOTERS(n) ((n) == 0 -> FIRST : ((n) == 1 -> PATH1 : ((n) == 2 -> PATH2 : 0)))
#define IS_PAIR(n) (COUNT(VOTERS(n)) == 2)
#define IS_MAJORITY(m, n) (2 * COUNT(m) > COUNT(VOTERS(n)))
#define SERVES(v, n) (link[v] == (n) && (VOTERS(n) & BIT(v)))
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* A set is one byte, which orders sets by epoch and then by counter. 0 means no set. */
#define SET(epoch, counter, hosts) ((epoch) << 5 | (counter) << 2 | (hosts))
#define LISTS(set, host) ((set) & BIT(host))
#define BOTH 3
#define NOBODY 2

#define OVER 1 /* an age over the limit */

/* ---- data, by host */
#define NOTHING 0
#define RECENT 1 /* only writes that a crash may lose */
#define PROTECTED 2 /* a write that must not be lost */
byte lacks[2];
bit isBehind; /* whether the standby lacks a write of this holder */
byte behindAge; /* the age of the oldest such write */

/* ---- holder */
byte holder;
#define STANDBY (holder == 0)
bit isParked;
byte epoch = 1;
byte holderLink;
bit isFullyGranted = 1; /* whether a majority of holderLink has granted the lease */
byte confirmedAge = OVER;
bit isInherited = 1; /* whether a candidate may still learn the previous holder's set */
byte inheritedAge;
bit isListed; /* whether the standby is in the last stored set or a later one */
byte written;
bit isStored;
byte received; /* voters that will confirm `written` once it is on disk */
byte confirmed;
bit isChangeReported;

/* ---- sets in the network */
byte sets;
byte sent[SETS];
byte sentBy[SETS];
byte sentLink[SETS];

/* ---- voters */
byte link[3];
byte owner[3]; /* the host that was last granted the lease */
byte memory[3] = SET(0, 1, BOTH);
byte disk[3] = SET(0, 1, BOTH);
byte intent; /* voters of a pair that know of a pending change */
byte restarts;

/* ---- the next configuration */
byte chosen;
byte asked;
byte carried[4]; /* the set that each configuration passes on */

/* ---- candidate */
byte attempts;
byte candidate = NOBODY;
byte candidateLink;
bit isAccepting;
byte answered;
byte seen;

#ifdef REACH
byte ending; /* how the last holder's lease ended */
#endif
#define BY_CRASH 1
#define BY_RELEASE 2
#define BY_PARK 3

/* ---- rules */
#if defined(PROMISES_ONLY) || defined(RESTAMP)
#define HAS_PROMISES true
#else
#define HAS_PROMISES false
#endif

#ifdef PROMISES_ONLY
/* Ballots allow no earlier moment, so the counterexample is one that the real protocol can produce. */
#define IS_PROMISED (holder == NOBODY)
#else
#define IS_PROMISED true
#endif

#ifdef NO_CHECK
#define MAY_ACQUIRE true
#else
#define MAY_ACQUIRE (seen == 0 || LISTS(seen, candidate))
#endif

#if defined(NO_FREEZE)
#define IS_FROZEN (isInherited && inheritedAge == OVER)
#elif defined(KEEP_INHERITED)
#define IS_FROZEN (isListed && confirmedAge == OVER)
#else
#define IS_FROZEN (isInherited && inheritedAge == OVER || isListed && confirmedAge == OVER)
#endif

#ifdef ADD_UNCONFIRMED
#define MAY_LIST true
#else
#define MAY_LIST (confirmedAge == 0)
#endif

#if defined(ONE_VOTER)
#define IS_ONE_ENOUGH true
#elif defined(IGNORE_INTENT)
#define IS_ONE_ENOUGH (IS_PAIR(holderLink) && isFullyGranted)
#elif defined(PAIR_AT_ONCE)
#define IS_ONE_ENOUGH (IS_PAIR(holderLink) && !isChangeReported)
#else
#define IS_ONE_ENOUGH (IS_PAIR(holderLink) && isFullyGranted && !isChangeReported)
#endif

#if defined(PARK_UNSTORED)
#define MAY_PARK (written != 0 && !LISTS(written, STANDBY))
#elif defined(PARK_WITH_STANDBY)
#define MAY_PARK isStored
#else
#define MAY_PARK (isStored && !LISTS(written, STANDBY))
#endif

#if defined(RELEASE_UNSTORED)
#define MAY_RELEASE (written != 0 && (lacks[STANDBY] == NOTHING || !LISTS(written, STANDBY)))
#elif defined(RELEASE_UNFLUSHED)
#define MAY_RELEASE isStored
#elif defined(RELEASE_INHERITED)
#define MAY_RELEASE (written == 0 || isStored && (lacks[STANDBY] == NOTHING || !LISTS(written, STANDBY)))
#else
#define MAY_RELEASE (isStored && (lacks[STANDBY] == NOTHING || !LISTS(written, STANDBY)))
#endif

#ifdef ANY_SENDER
#define IS_OWNER(v, host) true
#else
#define IS_OWNER(v, host) (owner[v] == (host))
#endif

inline protect_all() {
  lacks[STANDBY] = (lacks[STANDBY] == NOTHING -> NOTHING : PROTECTED)
}

inline forget_responses() {
  received = 0; confirmed = 0; isChangeReported = 0
}

inline end_lease(how) {
#ifdef REACH
  ending = how;
#endif
  holder = NOBODY; isParked = 0; holderLink = 0; isFullyGranted = 0; epoch = 0;
  confirmedAge = OVER; isInherited = 0; inheritedAge = 0; isListed = 0;
  isBehind = 0; behindAge = 0; written = 0; isStored = 0;
  forget_responses()
}

inline write_set(hosts) {
  written = SET(epoch, sets + 1, hosts);
  sent[sets] = written; sentBy[sets] = holder; sentLink[sets] = holderLink; sets++;
  isStored = 0;
#if defined(THAW_WHEN_SENT)
  isListed = (hosts) == BOTH;
#elif !defined(LISTED_WHEN_STORED)
  isListed = isListed || (hosts) == BOTH;
#endif
  forget_responses()
}

inline end_attempt() {
  candidate = NOBODY; candidateLink = 0; isAccepting = 0; answered = 0; seen = 0
}

inline acquire() {
  holder = candidate; holderLink = candidateLink; isFullyGranted = 1; epoch = attempts + 1;
  isInherited = 1; lacks[holder] = NOTHING;
  end_attempt()
}

#ifdef OLDER_SET
#define TAKE(v, set) memory[v] = set; disk[v] = set
#else
#define TAKE(v, set) memory[v] = MAX(memory[v], set)
#endif
#ifdef CONFIRM_EARLY
#define SYNC(v) skip
#else
#define SYNC(v) disk[v] = memory[v]
#endif
#ifdef NOT_PASSED_ON
#define INHERIT(v) skip
#else
#define INHERIT(v) memory[v] = MAX(memory[v], carried[chosen]); disk[v] = MAX(disk[v], carried[chosen])
#endif
#if defined(PROMISES_ONLY)
#define ON_ACCEPT(v) skip
#elif defined(RESTAMP)
#define ON_ACCEPT(v) seen = MAX(seen, memory[v]); memory[v] = SET(attempts + 1, 0, seen & BOTH); disk[v] = memory[v]
#else
#define ON_ACCEPT(v) seen = MAX(seen, memory[v])
#endif
#ifdef OLD_PROPOSAL
#define DROP_PROPOSAL skip
#else
#define DROP_PROPOSAL asked = 0; carried[chosen + 1] = 0
#endif

inline confirm(v) {
  SYNC(v); received = received & ~BIT(v); confirmed = confirmed | BIT(v);
  isChangeReported = isChangeReported || (intent & BIT(v))
}

#define IS_AWAITED(i) (sent[i] == written && sentLink[i] == holderLink && !isStored)
#define DELIVER(v, i) \
  :: d_step { i < sets && SERVES(v, sentLink[i % SETS]) && IS_OWNER(v, sentBy[i % SETS]) -> \
       TAKE(v, sent[i % SETS]); \
       received = received | (IS_AWAITED(i % SETS) -> BIT(v) & ~confirmed : 0); \
       /* A voter that cannot restart any more gains no behavior from a slow disk. */ \
       if :: restarts == RESTARTS && (received & BIT(v)) -> confirm(v) :: else fi }

#define VOTER(v) \
  DELIVER(v, 0) DELIVER(v, 1) DELIVER(v, 2) DELIVER(v, 3) \
  /* Confirm a set. */ \
  :: d_step { received & BIT(v) -> confirm(v) } \
  /* Restart, and lose the set that was being written. */ \
  :: d_step { restarts < RESTARTS && memory[v] != disk[v] -> \
       restarts++; memory[v] = disk[v]; received = received & ~BIT(v) } \
  /* Promise or accept. */ \
  :: d_step { candidate != NOBODY && SERVES(v, candidateLink) && !(answered & BIT(v)) -> \
       answered = answered | BIT(v); \
       if :: isAccepting -> owner[v] = candidate; ON_ACCEPT(v) :: else -> seen = MAX(seen, memory[v]) fi } \
  /* Grant a renewal after a candidate's grant has expired, which then no longer counts. */ \
  :: d_step { holder != NOBODY && SERVES(v, holderLink) && owner[v] != holder -> \
       owner[v] = holder; answered = answered & ~(isAccepting -> BIT(v) : 0) } \
  /* Report the set for the next configuration. */ \
  :: d_step { VOTERS(chosen + 1) != 0 && SERVES(v, chosen) && !(asked & BIT(v)) && !IS_MAJORITY(asked, chosen) -> \
       asked = asked | BIT(v); carried[chosen + 1] = MAX(carried[chosen + 1], memory[v]); \
       intent = intent | (IS_PAIR(chosen) -> BIT(v) : 0) } \
  /* Abandon a change that this voter has not accepted. */ \
  :: d_step { (intent & BIT(v)) && link[v] == chosen -> intent = intent & ~BIT(v); DROP_PROPOSAL } \
  /* Adopt the newest configuration. */ \
  :: d_step { link[v] < chosen -> link[v] = chosen; intent = intent & ~BIT(v); INHERIT(v) }

/* A single attempt is always host 1's, because host 0 has every write. */
#define CANDIDATE(host, n) \
  :: d_step { attempts < K && (K > 1 || host == 1) && holder != host && n <= chosen -> \
       end_attempt(); attempts++; candidate = host; candidateLink = n; isAccepting = !HAS_PROMISES }

#define HAS_GRANTED(v) (link[v] == holderLink && owner[v] == holder || !(VOTERS(holderLink) & BIT(v)))
#define IS_GRANTED (isAccepting && IS_MAJORITY(answered, candidateLink) && holder == NOBODY && chosen <= candidateLink + 1)

/* The standby takes over under the last voters, with a set that host 0 wrote. After a park, only host 0 can. */
#define IS_REACHED (ending == REACH && candidate == (REACH != BY_PARK) && VOTERS(candidateLink + 1) == 0 && seen >> 5 == 1)

active proctype cluster() {
  do
  VOTER(0) VOTER(1) VOTER(2)

  /* Choose the next configuration. Both voters of a pair have then accepted it. */
  :: d_step { IS_MAJORITY(asked, chosen) ->
       intent = intent | (IS_PAIR(chosen) -> VOTERS(chosen) : 0); asked = 0; chosen++ }

  /* The workload writes. */
  :: d_step { holder != NOBODY && (isParked || !IS_FROZEN) ->
       isBehind = 1;
       lacks[STANDBY] = (behindAge == OVER -> PROTECTED : MAX(lacks[STANDBY], RECENT)) }
  /* The standby receives all writes, and the daemon confirms that. */
  :: d_step { holder != NOBODY ->
       lacks[STANDBY] = NOTHING; isBehind = 0; behindAge = 0; confirmedAge = 0 }
  /* Time passes. */
  :: d_step { holder != NOBODY -> confirmedAge = OVER; behindAge = isBehind; inheritedAge = isInherited }

  :: d_step { holder != NOBODY && !isParked && sets < SETS -> write_set(BIT(holder)) }
  :: d_step { holder != NOBODY && !isParked && sets < SETS && MAY_LIST -> write_set(BOTH) }
  :: d_step { confirmed != 0 && (IS_ONE_ENOUGH || IS_MAJORITY(confirmed, holderLink)) ->
       isStored = 1; isInherited = 0; inheritedAge = 0; isListed = LISTS(written, STANDBY) != 0;
       forget_responses() }
  /* The holder learns of new voters, and later has a renewal granted by all of them. */
  :: d_step { holder != NOBODY && holderLink < chosen -> holderLink = chosen; isFullyGranted = 0; forget_responses() }
  :: d_step { holder != NOBODY && HAS_GRANTED(0) && HAS_GRANTED(1) && HAS_GRANTED(2) -> isFullyGranted = 1 }

  :: d_step { holder != NOBODY && MAY_PARK -> isParked = 1 }
  :: d_step { isParked -> isParked = 0 }
  /* A release or handover. Until this step, it may be aborted and the workload may write again. */
  :: d_step { holder != NOBODY && !isParked && MAY_RELEASE -> protect_all(); end_lease(BY_RELEASE) }
  /* A parked lease ends when its holder gives it up after a reboot. */
  :: d_step { isParked -> protect_all(); end_lease(BY_PARK) }
  /* A crash, an expiry, or a failed start before the first write. */
  :: d_step { holder != NOBODY && !isParked -> end_lease(BY_CRASH) }

  CANDIDATE(0, 0) CANDIDATE(0, 1) CANDIDATE(0, 2) CANDIDATE(1, 0) CANDIDATE(1, 1) CANDIDATE(1, 2)
  :: d_step { candidate != NOBODY && !isAccepting && IS_MAJORITY(answered, candidateLink) && MAY_ACQUIRE && IS_PROMISED ->
       isAccepting = 1; answered = 0 }
  :: d_step { IS_GRANTED && MAY_ACQUIRE ->
       assert(lacks[candidate] != PROTECTED);
#ifdef REACH
       assert(!(IS_REACHED));
#endif
       /* Nothing after the last attempt can violate the assertion. */
       if :: attempts < K -> acquire() :: else fi }
  od
}
