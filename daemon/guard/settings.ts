/** Parses the command-line arguments of the guard process. */
import { parseArgs } from 'node:util';
import { ClusterError, reasonOf } from '../base/errors.ts';
import { leasePortDefault } from '../lease/guard-start.ts';

export interface Settings {
  readonly stateDir: string;
  readonly runDir: string;
  readonly listen: { readonly address: string; readonly port: number };
  /** The directory in which to create the leases' cgroups, or null for the machine's freezer hierarchy. */
  readonly cgroupRoot: string | null;
  /** The container engine's cgroup driver, or null to detect it from the machine. */
  readonly cgroupDriver: 'cgroupfs' | 'systemd' | null;
  readonly watchdogPath: string | null;
  readonly sysrqPath: string | null;
  readonly hasTraffic: boolean;
  readonly isRealtime: boolean;
}

export const usage = `trellis guard: Run the guard process, which holds and enforces this host's leases, in the foreground

  --state DIR             Directory for state that survives a reboot (lease/ in the daemon's state directory)
  --run DIR               Directory for runtime files: the socket, the log and the lease files for containers
  --listen ADDR:PORT      Address to listen on for other guards (default 0.0.0.0:${leasePortDefault})
  --cgroup-root DIR       Cgroup directory in which to create gates (default: the machine's freezer hierarchy)
  --cgroup-driver NAME    Cgroup driver, cgroupfs or systemd (default: detected automatically)
  --watchdog FILE         Watchdog device for leases with fence: watchdog, or "none" (default /dev/watchdog)
  --allow-panic           Allow leases with fence: panic to reboot this host immediately
  --no-traffic            Do not use the packet filter to block containers whose lease is not held
  --no-realtime           Do not use real-time scheduling
  --version               Print the version and exit

Environment: TRELLIS_BOOT_ID_PATH, TRELLIS_HARDWARE_ROOT.`;

/** Parses the guard's arguments. Throws USAGE if they are invalid. */
export function readSettings(argv: readonly string[]): Settings | 'help' | 'version' {
  const values = parse(argv);
  if (values.help === true) return 'help';
  if (values.version === true) return 'version';
  const { state, run } = values;
  if (state === undefined || run === undefined) throw usageError('--state and --run are required');
  const driver = values['cgroup-driver'] ?? null;
  if (driver !== null && driver !== 'cgroupfs' && driver !== 'systemd') {
    throw usageError(`--cgroup-driver must be cgroupfs or systemd, not ${driver}`);
  }
  const { watchdog } = values;
  return {
    stateDir: state,
    runDir: run,
    listen: parseListen(values.listen),
    cgroupRoot: values['cgroup-root'] ?? null,
    cgroupDriver: driver,
    watchdogPath: watchdog === 'none' ? null : watchdog,
    sysrqPath: values['allow-panic'] === true ? values['sysrq-trigger'] : null,
    hasTraffic: values['no-traffic'] !== true,
    isRealtime: values['no-realtime'] !== true,
  };
}

function parse(argv: readonly string[]) {
  try {
    return parseArgs({
      args: argv[0] === 'guard' ? argv.slice(1) : [...argv],
      options: {
        state: { type: 'string' },
        run: { type: 'string' },
        listen: { type: 'string', default: `0.0.0.0:${leasePortDefault}` },
        'cgroup-root': { type: 'string' },
        'cgroup-driver': { type: 'string' },
        watchdog: { type: 'string', default: '/dev/watchdog' },
        'allow-panic': { type: 'boolean' },
        // Lets tests substitute a regular file for the kernel's SysRq trigger.
        'sysrq-trigger': { type: 'string', default: '/proc/sysrq-trigger' },
        'no-traffic': { type: 'boolean' },
        'no-realtime': { type: 'boolean' },
        version: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    }).values;
  } catch (error) {
    throw usageError(reasonOf(error), error);
  }
}

function parseListen(text: string): { address: string; port: number } {
  const match = /^(?:\[([0-9a-f:.]+)\]|([^:]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535)
    throw usageError(`--listen must have the form ADDRESS:PORT, not ${text}`);
  const address = match[1] ?? match[2] ?? '';
  return { address: address === '' ? '0.0.0.0' : address, port };
}

function usageError(reason: string, cause?: unknown): ClusterError {
  return new ClusterError('USAGE', { reason, command: 'guard' }, cause);
}
