/**
 * The supervisor that restarts a killed guard process: a 1 MB shell that runs as the guard's parent and waits for it to
 * exit. The daemon could do this too, but it may be dead, hung or stopped at the time, and the guard's leases expire
 * within 1.5 s. If a service manager runs the guard, that manager acts as the supervisor instead.
 *
 * The guard is not restarted after an `exit` command, a termination signal, invalid arguments, or finding another guard
 * running. Concurrent starts by two supervisors, or by a supervisor and the daemon, are therefore harmless: only one
 * guard gets the lock on the state directory, and the other exits and is not restarted. If the supervisor itself is
 * killed, the guard keeps running, and the daemon is responsible for its next start.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { guardRunFiles, lockedStatus } from '../lease/guard-start.ts';

/** The supervisor allows a burst of this many restarts, and then one every six seconds. */
export const restartsAtOnceMax = 10;
const restartEveryMs = 6_000;

/** The supervisor shell's name in process listings. It is also used to recognize a running supervisor. */
export const supervisorName = 'trellis-keeper';

/** The environment variable that tells a restarted guard its restart count and the exit status of its predecessor. */
export const restartVariable = 'TRELLIS_GUARD_RESTART';

/**
 * The supervisor's shell script. Times are in hundredths of a second, as in /proc/uptime. Statuses 129, 130 and 143
 * mean that SIGHUP, SIGINT or SIGTERM arrived before the guard installed its handlers.
 */
const script = `
file=$1 every=$2 most=$3 locked=$4 left=$3 count=0
shift 4
{ echo -1000 >/proc/$$/oom_score_adj; } 2>/dev/null
echo $$ >"$file.$$" && mv "$file.$$" "$file"
uptime() {
  read -r now _ </proc/uptime
  now=\${now%.*}\${now#*.}
}
uptime
last=$now
# Pass our stderr to the guard, but discard the shell's own messages about killed children.
exec 3>&2 2>/dev/null
while :; do
  "$@" 2>&3 3>&-
  status=$?
  case $status in 0 | 2 | 129 | 130 | 143 | "$locked") exit "$status" ;; esac
  uptime
  left=$((left + now - last)) last=$now
  [ "$left" -le "$most" ] || left=$most
  while [ "$left" -lt "$every" ]; do
    sleep 1
    uptime
    left=$((left + now - last)) last=$now
  done
  left=$((left - every)) count=$((count + 1))
  export ${restartVariable}="$count $status"
done`;

/**
 * Returns the command that runs `guard` (a program and its arguments) under the supervisor, which exits when the guard
 * exits cleanly.
 */
export function supervisorCommand(
  runDir: string,
  guard: readonly string[],
): { readonly program: string; readonly args: readonly string[] } {
  const every = restartEveryMs / 10;
  const numbers = [every, every * restartsAtOnceMax, lockedStatus].map(String);
  const file = join(runDir, guardRunFiles.keeper);
  return { program: '/bin/sh', args: ['-c', script, supervisorName, file, ...numbers, ...guard] };
}

/** Whether a supervisor is alive and not stopped, so that it will restart the guard. */
export function isSupervised(runDir: string): boolean {
  try {
    const file = join(runDir, guardRunFiles.keeper);
    const pid = Number(readFileSync(file, 'utf8'));
    const argv = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const state = stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3);
    return argv.includes(supervisorName) && argv.includes(file) && !'TtZX'.includes(state);
  } catch {
    // There never was a supervisor, or its process has exited.
    return false;
  }
}
