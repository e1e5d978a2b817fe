/**
 * Entry point of `trellis daemon`. It parses arguments and environment variables, handles signals and wires up the
 * components. This is the only file that may import from every folder.
 */
import { isIP, setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { homedir, hostname } from 'node:os';
import { parseArgs } from 'node:util';
import { makeClient } from './cli/client.ts';
import { systemClock } from './base/clock.ts';
import { Daemon } from './process/daemon.ts';
import { asClusterError, ClusterError, errorTable, reasonOf } from './base/errors.ts';
import { stopContainers } from './exclusive/stop-containers.ts';
import { formatJournalLine, isJournalStream, type LogLevel } from './base/journal.ts';
import { leasePortDefault } from './lease/guard-start.ts';
import { scaledTimeouts } from './member/timeouts.ts';
import { createLog } from './base/logger.ts';
import type { LoginLinkAnswer } from './answers/operator.ts';
import { addressPort } from './net/format-address.ts';
import { loginLinkLines } from './commands/views/format-login-link.ts';
import { resolvePaths } from './base/paths.ts';
import { systemRandom } from './base/random.ts';
import { surviveStrayErrors } from './net/stray-errors.ts';
import { freeKeysFile } from './trust/recovery.ts';
import { version } from './base/version.ts';
import type { Log } from './base/ports.ts';
import { programOutput } from './system/start-program.ts';
import { trimMemoryRegularly } from './base/trim-memory.ts';
import { Timers } from '../plugins/timers.ts';
import { restoreSecrets } from '../plugins/secrets/vault/restore-secrets.ts';

const usage = `trellis daemon: Run this host's daemon in the foreground

  --state DIR          State directory (default: TRELLIS_STATE or /var/lib/trellis)
  --listen MULTIADDR   Address for connections from other hosts (repeatable; default: /ip4/0.0.0.0/tcp/7440)
  --advertise IP       IP address that other hosts use to reach this host (default: the first usable one)
  --api ADDR:PORT      Address for the HTTPS API (default: 0.0.0.0:8443)
  --lease-listen A:P   Address for lease traffic between guard processes (default: 0.0.0.0:7441; port 0 picks any)
  --no-guard           Do not start the guard process, if it runs separately or there are no exclusive services
  --no-hosts-file      Do not modify /etc/hosts (service names then resolve only in containers)
  --no-tasks           Refuse tasks and the commands of checks
  --no-ui              Do not serve the web UI
  --no-api             Serve only other hosts over HTTPS: no API, web UI, metrics or image registry
  --auto-init          Create a single-host cluster if this host is not in a cluster yet
  --stop-containers    Stop the containers and exit; systemd runs this during shutdown
  --restore-secrets    Restore the secrets of containers and exit; run this at boot, before the container engine
  --log-level LEVEL    Log level: debug, info, warn or error (default: info)
  --version            Print the version and exit

Environment: TRELLIS_STATE, TRELLIS_RUN, TRELLIS_SOCKET, TRELLIS_NO_GUARD, TRELLIS_TIMEOUT_FACTOR, DOCKER_HOST.`;

async function main(argv: readonly string[]): Promise<void> {
  // Node gives up on each address of a server but the last after 250 ms, which is too soon for a distant one.
  setDefaultAutoSelectFamilyAttemptTimeout(2_000);
  const { values } = parse(argv);
  if (values.version === true || values.help === true) {
    process.stdout.write(values.help === true ? `${usage}\n` : `${version}\n`);
    return;
  }
  const isRoot = process.getuid?.() === 0;
  const paths = resolvePaths(process.env, { state: values.state ?? null, isRoot, home: homedir() });
  const format = isJournalStream(2) ? 'journal' : process.stderr.isTTY ? 'terminal' : 'json';
  const log = createLog({ level: logLevel(values['log-level']), format });
  if (values['stop-containers'] === true) {
    await stopContainers(log);
    return;
  }
  if (values['restore-secrets'] === true) {
    const failures = await restoreSecrets(paths);
    for (const reason of failures) log.error('secrets.not-restored', { reason });
    process.exit(failures.length === 0 ? 0 : 1);
  }
  // Reject an invalid factor now, and not only when the host joins a cluster.
  scaledTimeouts();
  const notifyReady = readinessNotifier(process.env, log);
  surviveStrayErrors(log);
  const daemon = new Daemon({
    paths,
    version,
    clock: systemClock,
    random: systemRandom,
    log,
    listen: values.listen ?? ['/ip4/0.0.0.0/tcp/7440'],
    advertise: addressOrNull(values.advertise),
    api: parseListen('--api', values.api),
    guard: {
      listen: leaseListen(values['lease-listen']),
      maySpawn: values['no-guard'] !== true && (process.env['TRELLIS_NO_GUARD'] ?? '') === '',
    },
    hostsFile: values['no-hosts-file'] === true ? null : '/etc/hosts',
    https: values['no-api'] === true ? 'no-api' : values['no-ui'] === true ? 'no-ui' : 'all',
    refusesTasks: values['no-tasks'] === true,
  });
  stopOnSignals(daemon, log);
  await daemon.start();
  if (values['auto-init'] === true) {
    if (!daemon.isMember()) await autoInit(daemon, paths.state);
    if (process.stderr.isTTY) await printLoginLink(paths.socket);
  }
  notifyReady();
  trimMemoryRegularly(new Timers(systemClock));
  log.info('daemon.ready', {
    version,
    state: paths.state,
    socket: paths.socket,
    apiPort: daemon.apiPort,
  });
}

function parse(argv: readonly string[]) {
  try {
    return parseArgs({
      args: argv[0] === 'daemon' ? argv.slice(1) : [...argv],
      options: {
        state: { type: 'string' },
        listen: { type: 'string', multiple: true },
        advertise: { type: 'string' },
        api: { type: 'string', default: '0.0.0.0:8443' },
        'lease-listen': { type: 'string', default: `0.0.0.0:${leasePortDefault}` },
        'no-guard': { type: 'boolean' },
        'no-hosts-file': { type: 'boolean' },
        'no-tasks': { type: 'boolean' },
        'no-ui': { type: 'boolean' },
        'no-api': { type: 'boolean' },
        'auto-init': { type: 'boolean' },
        'stop-containers': { type: 'boolean' },
        'restore-secrets': { type: 'boolean' },
        'log-level': { type: 'string', default: 'info' },
        version: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    });
  } catch (error) {
    throw usageError(reasonOf(error), error);
  }
}

function usageError(reason: string, cause?: unknown): ClusterError {
  return new ClusterError('USAGE', { reason, command: 'daemon' }, cause);
}

function print(text: string): void {
  process.stderr.write(`${text}\n`);
}

function logLevel(text: string): LogLevel {
  if (text === 'debug' || text === 'info' || text === 'warn' || text === 'error') return text;
  throw usageError(`invalid --log-level ${text}: expected debug, info, warn or error`);
}

function leaseListen(text: string): string {
  const { address, port } = parseListen('--lease-listen', text);
  return addressPort(address, port);
}

/**
 * Validates `--advertise`. Other hosts connect to this address and it appears in invitations, so a link-local address
 * with a zone (`fe80::1%eth0`) is rejected.
 */
function addressOrNull(text: string | undefined): string | null {
  if (text === undefined) return null;
  if (isIP(text) !== 0 && !text.includes('%')) return text;
  throw usageError(
    `invalid --advertise ${JSON.stringify(text)}: expected an IP address that other hosts can reach`,
  );
}

function parseListen(option: string, text: string): { address: string; port: number } {
  const match = /^(?:\[([0-9a-f:]+)\]|([^:]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535)
    throw usageError(`invalid ${option} ${text}: expected ADDRESS:PORT`);
  return { address: match[1] ?? (match[2] === '' ? '0.0.0.0' : (match[2] ?? '0.0.0.0')), port };
}

/**
 * Creates a single-host cluster and prints how to use it, for `npm start` on a new machine. If standard error is not a
 * terminal, it may be stored or forwarded as a log, so the passphrase and recovery key are written to a file instead.
 */
async function autoInit(daemon: Daemon, stateDir: string): Promise<void> {
  const control = {
    signal: new AbortController().signal,
    progress: (text: string) => print(`trellis: ${text}`),
  };
  const isUnattended = process.stderr.isTTY !== true;
  const outcome = await daemon.init(
    {
      name: 'local',
      env: 'default',
      operator: 'admin',
      passphrase: null,
      hostName: null,
      roles: [],
      meta: {},
      recoveryFile: isUnattended ? freeKeysFile(stateDir) : null,
      isUnattended,
    },
    control,
  );
  const { name, env, operator } = outcome;
  print('');
  print(`A single-host cluster is running on ${hostname()}: name ${name}, environment ${env}.`);
  print(`Operator ${operator} is logged in on this host for 12 hours.`);
  if (outcome.recoveryFile !== undefined) {
    print(
      `The passphrase and recovery key are in ${outcome.recoveryFile}; move that file to a safe place.`,
    );
  } else {
    print(`Passphrase (shown only once): ${outcome.passphrase ?? ''}`);
    print(
      `Recovery key (shown only once; store it outside the cluster): ${outcome.recovery ?? ''}`,
    );
  }
  print('');
  print('In another terminal, try:  npx trellis status    npx trellis help');
  print('');
}

/**
 * Prints a login link for the web UI. Call it only if standard error is a terminal, because a stored log must not
 * contain credentials.
 */
async function printLoginLink(socket: string): Promise<void> {
  try {
    const link = (await makeClient(socket).call('operator/link', {})) as LoginLinkAnswer;
    for (const line of loginLinkLines(link)) print(line);
  } catch (error) {
    const { code, message } = asClusterError(error);
    print(
      code === 'LOGIN_REQUIRED'
        ? 'To open the web UI, run:  npx trellis login, then npx trellis ui'
        : `Could not create a login link for the web UI: ${message}`,
    );
  }
  print('');
}

function stopOnSignals(daemon: Daemon, log: ReturnType<typeof createLog>): void {
  let isStopping = false;
  const stop = (signal: string): void => {
    if (isStopping) return;
    isStopping = true;
    log.info('daemon.stopping', { signal });
    daemon.stop().then(
      () => process.exit(0),
      (error: unknown) => {
        log.error('daemon.stop-failed', { error: String(error) });
        process.exit(1);
      },
    );
  };
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const)
    process.on(signal, () => stop(signal));
}

try {
  await main(process.argv.slice(2));
} catch (error) {
  const failure = asClusterError(error);
  const message = `error ${failure.code}: ${failure.message}`;
  const stack = failure.code === 'INTERNAL' && error instanceof Error ? error.stack : undefined;
  if (isJournalStream(2)) process.stderr.write(formatJournalLine('error', message, { stack }));
  else process.stderr.write(stack === undefined ? `${message}\n` : `${message}\n${stack}\n`);
  process.exit(errorTable[failure.code].exit);
}

/**
 * Returns the function that reports readiness with systemd's own tool, because Node cannot write to a Unix datagram
 * socket. Removes NOTIFY_SOCKET from `env`, so that other child processes do not use it.
 */
function readinessNotifier(env: NodeJS.ProcessEnv, log: Log): () => void {
  const unitEnv = { ...env };
  delete env['NOTIFY_SOCKET'];
  return () => {
    if (unitEnv['NOTIFY_SOCKET'] === undefined) return;
    void programOutput('systemd-notify', ['--ready'], { env: unitEnv }).then(({ code, stderr }) => {
      if (code !== 0) log.error('daemon.notify-failed', { reason: stderr || `exit code ${code}` });
    });
  };
}
