/* Models only lease acquisition, with three acceptors and two proposers that may each restart once. */
#define NA 3
#ifndef K
#define K 4
#endif
#include "lease.pml"
