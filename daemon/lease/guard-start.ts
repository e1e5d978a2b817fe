/**
 * How to start the guard process, and the locations of the files that it shares with the daemon. The daemon creates the
 * key and certificate before starting the guard, which owns all other files.
 */

/** The default port for `--lease-listen`. */
export const leasePortDefault = 7441;

export interface GuardStart {
  /** The directory `<state>/lease`, for state that survives a reboot. */
  readonly stateDir: string;
  /** The directory `<run>/guard`, for state that must not survive a reboot. */
  readonly runDir: string;
  /**
   * The address to listen on, as 'ADDRESS:PORT'. Port 0 selects a free port, which the guard reports in its `hello`
   * message.
   */
  readonly listen: string;
}

/**
 * Returns the guard's command-line arguments. Tests can set TRELLIS_BOOT_ID_PATH to override where the boot id is read
 * from.
 */
export function guardArguments(start: GuardStart): string[] {
  return ['--state', start.stateDir, '--run', start.runDir, '--listen', start.listen];
}

/**
 * Node.js flags that minimize an idle guard's memory use: a small young generation, garbage collection before the heap
 * doubles, one helper thread, and optimization of only the hottest code, since a guard mostly waits or runs in the
 * kernel. `bootstrap/release/trellis.sh` and `trellis.mjs` also start guards and duplicate these flags.
 */
export const guardNodeFlags = [
  '--max-semi-space-size=1',
  '--heap-growing-percent=100',
  '--v8-pool-size=1',
  '--no-parallel-scavenge',
  '--no-maglev',
  '--invocation-count-for-turbofan=30000',
  '--max-lazy',
] as const;

/** Settings for glibc's malloc that limit the number of arenas and return free memory to the system. */
export const guardMallocSettings = {
  MALLOC_ARENA_MAX: '2',
  MALLOC_TRIM_THRESHOLD_: '131072',
} as const;

/** The exit status of a guard that finds another guard already running. Its parent should not restart it. */
export const lockedStatus = 75;

export const guardStateFiles = {
  /** The seed of the guard's Ed25519 key, as 64 hex digits and a newline. The file mode is 0600. */
  key: 'key',
  /** The guard's `LeaseCertificate`, as JSON. */
  certificate: 'certificate.json',
} as const;

export const guardRunFiles = {
  socket: 'guard.sock',
  pid: 'guard.pid',
  /** Contains the process id of the supervisor shell that restarts the guard (see `guard/supervisor.ts`). May be stale. */
  keeper: 'keeper.pid',
  log: 'guard.log',
  /**
   * Contains one directory per lease, named after its cgroup, with the files `epoch` and `lease.json`. That directory
   * is mounted into the lease's containers at /run/trellis/lease.
   */
  leases: 'lease',
} as const;
