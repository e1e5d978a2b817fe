/**
 * Implements `trellis dev`, which runs a multi-host cluster on one machine for experiments. Each host has its own root
 * file system, network and container engine. The daemons run from the working tree and form a cluster using the normal
 * CLI commands. Requires root, and `devDown` removes everything. The CLI runs this file as a separate process.
 */
import { existsSync, readFileSync, writeFileSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import {
  invalid,
  asClusterError,
  ClusterError,
  errorTable,
  refuse,
} from '../../daemon/base/errors.ts';
import { programPath } from '../../daemon/system/install-package.ts';
import type { LocalHost } from './local-host.ts';
import { LocalLan } from './local-lan.ts';
import {
  lastLines,
  type CommandResult,
  firstLine,
  startDetached,
  commandFailed,
} from './run-command.ts';
import { readRecord, removeRun, runsDir } from './run-record.ts';
import { isRunning, processId, type ProcessId } from './process-id.ts';
import { machineOn, providerProgram, serveProvider } from './dev-provider.ts';
import { usageError } from '../../daemon/commands/lookup.ts';

type Progress = (text: string) => void;

export interface DevHost {
  readonly name: string;
  readonly ip: string;
  readonly isOn: boolean;
  /** The machine's name, if the provider `dev` created the host. */
  readonly rented?: string | undefined;
  /**
   * The daemon's socket path as seen from this machine, for `TRELLIS_SOCKET=… trellis status`. Null while the host is
   * off.
   */
  readonly socket: string | null;
  /** A command that opens a shell on the host. Null while the host is off. */
  readonly enter: string | null;
}

export interface DevStatus {
  readonly isUp: boolean;
  /** Set while `trellis dev up` is still running. */
  readonly isStarting?: true;
  readonly hosts: readonly DevHost[];
  /** Path of the operator's passphrase file, readable by root. Null if the cluster is down. */
  readonly passphraseFile: string | null;
}

const lanName = 'dev';
const hostsMax = 10;
const operator = 'admin';
const tools = ['ip', 'nsenter', 'unshare', 'nft', 'curl', 'dockerd', 'docker', 'iptables'];
const passphraseFile = join(runsDir(), lanName, 'passphrase');
const passphrasePath = '/root/trellis-passphrase';
/** Names the process that is creating or starting the cluster. Until it finishes, the hosts may not be usable. */
const makerFile = join(runsDir(), `${lanName}.maker`);

/**
 * Creates the local cluster. If one already exists, restarts its stopped hosts instead and ignores the requested number
 * of hosts. A new cluster is removed again if creating it fails. Throws CONFLICT if all hosts are already running, and
 * may also throw TOOL_MISSING or COMMAND_FAILED.
 */
async function devUp(hosts: number, progress: Progress): Promise<DevStatus> {
  if (!Number.isInteger(hosts) || hosts < 1 || hosts > hostsMax)
    throw invalid(`a local cluster must have 1 to ${hostsMax} hosts`);
  checkTools();
  if (isBeingCreated())
    throw new ClusterError('CONFLICT', {
      reason: 'another `trellis dev up` is already creating the local cluster',
      todo: 'wait for it to finish, and check with `trellis dev status`',
    });
  mkdirSync(runsDir(), { recursive: true, mode: 0o755 });
  writeFileSync(`${makerFile}.new`, JSON.stringify(processId(process.pid)), { flush: true });
  renameSync(`${makerFile}.new`, makerFile);
  try {
    await (clusterExists() ? startAgain(progress) : make(hosts, progress));
    await firstLine(
      startDetached([process.execPath, import.meta.filename, 'provider'], {
        diesWithParent: false,
        stderr: 'ignore',
      }),
    );
  } finally {
    rmSync(makerFile, { force: true });
  }
  return devStatus();
}

function isBeingCreated(): boolean {
  if (!existsSync(makerFile)) return false;
  return isRunning(JSON.parse(readFileSync(makerFile, 'utf8')) as ProcessId);
}

async function make(hosts: number, progress: Progress): Promise<void> {
  progress(`starting ${hosts} ${hosts === 1 ? 'host' : 'hosts'} with container engines`);
  const lan = await LocalLan.create({
    name: lanName,
    hosts,
    engines: true,
    diesWithParent: false,
    hasTrellis: true,
    hasSharedDisk: true,
  });
  try {
    await foundCluster(lan, progress);
  } catch (error) {
    await lan.destroy();
    throw error;
  }
}

function clusterExists(): boolean {
  return readRecord(join(runsDir(), lanName)) !== null;
}

/** Boots the stopped hosts again, keeping their disks. */
async function startAgain(progress: Progress): Promise<void> {
  const lan = LocalLan.open(lanName);
  const off = lan?.hosts.filter(({ isOn }) => !isOn) ?? [];
  if (lan === null || off.length === 0)
    refuse(
      'the local cluster is already running',
      'check it with `trellis dev status`, or run `trellis dev down` first',
    );
  progress(`the local cluster already exists: starting ${off.map(({ name }) => name).join(', ')}`);
  await Promise.all(
    off.map(async (host) => {
      await bootHost(host);
      // Only report a failed login. It is expected on a host that was removed from the cluster, and that host should
      // stay running.
      const { code, stderr } = await login(host);
      if (code !== 0) progress(`${host.name} is running, but the login failed: ${stderr.trim()}`);
    }),
  );
}

/**
 * Boots a host with its engine and daemon. If any step fails, powers the host off so that the next `trellis dev up`
 * retries it.
 */
async function bootHost(host: LocalHost): Promise<void> {
  await host.boot();
  try {
    await host.startEngine();
    await startDaemon(host);
  } catch (error) {
    await host.powerCut();
    throw error;
  }
}

/** Returns the cluster, and a running permanent member other than `except` on which the operator is logged in. */
async function openCluster(except?: string): Promise<{ lan: LocalLan; member: LocalHost }> {
  const lan = LocalLan.open(lanName);
  const member = lan?.hosts.find(
    (host) =>
      host.isOn &&
      host.name !== except &&
      machineOn(host) === null &&
      host.exists('/var/lib/trellis/cluster.json'),
  );
  if (lan === null || member === undefined)
    throw new ClusterError('CONFLICT', {
      reason: 'this needs another running host in the local cluster',
      todo: 'run `trellis dev up`, or remove everything with `trellis dev down`',
    });
  await login(member);
  return { lan, member };
}

async function devAdd(progress: Progress): Promise<void> {
  const { lan, member } = await openCluster();
  progress('starting a host');
  const host = await lan.grow({ engine: true });
  await startDaemon(host);
  progress(`joining ${host.name}`);
  await joinHost(host, await member.mustExec('trellis invite --json'));
}

async function devRemove(name: string, keepsDisk: boolean, progress: Progress): Promise<void> {
  const { lan, member } = await openCluster(name);
  const host = lan.hosts.find((one) => one.name === name);
  if (host === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'host', name, list: 'trellis dev status' });
  if (keepsDisk) return await host.powerCut();
  progress(`removing ${name}`);
  if ((await member.trellis(['host', 'show', name])).code === 0)
    await member.mustExec(
      ['trellis', 'host', 'remove', name, '--yes', host.isOn ? '--drain' : '--force'],
      { timeoutMs: 300_000 },
    );
  await lan.remove(host);
}

/** Kills the local hosts and deletes all their data. Returns false if there was no local cluster. */
async function devDown(): Promise<boolean> {
  const record = readRecord(join(runsDir(), lanName));
  if (record === null) return false;
  await removeRun(record);
  return true;
}

function devStatus(): DevStatus {
  if (isBeingCreated()) return { isUp: false, isStarting: true, hosts: [], passphraseFile: null };
  const lan = LocalLan.open(lanName);
  if (lan === null) return { isUp: false, hosts: [], passphraseFile: null };
  const hosts = lan.hosts.map(({ name, ip, isOn, initPid }, index) => ({
    rented: machineOn(lan.hosts[index]!)?.name,
    name,
    ip,
    isOn,
    socket: isOn ? `/proc/${initPid}/root/run/trellis/trellis.sock` : null,
    enter: isOn ? `nsenter -t ${initPid} -m -u -i -n -p -r -w` : null,
  }));
  return { isUp: hosts.some(({ isOn }) => isOn), hosts, passphraseFile };
}

async function foundCluster(lan: LocalLan, progress: Progress): Promise<void> {
  progress('starting daemons');
  await Promise.all(lan.hosts.map(startDaemon));
  const [first, ...others] = lan.hosts as [LocalHost, ...LocalHost[]];
  progress(`creating the cluster on ${first.name}`);
  const made = JSON.parse(
    await first.mustExec(`trellis init --name ${lanName} --operator ${operator} --json`, {
      timeoutMs: 60_000,
    }),
  ) as { passphrase: string };
  writeFileSync(passphraseFile, `${made.passphrase}\n`, { mode: 0o600 });
  if (others.length > 0) {
    const invite = await first.mustExec(`trellis invite --uses ${others.length} --json`);
    progress(`joining ${others.map((host) => host.name).join(', ')}`);
    await Promise.all(others.map((host) => joinHost(host, invite)));
  }
  progress('waiting until every host is ready');
  await waitUntilReady(first, lan.hosts.length);
}

async function startDaemon(host: LocalHost): Promise<void> {
  host.writeFile('/etc/trellis/providers/dev', providerProgram, 0o755);
  const daemon = await host.spawn(['trellis', 'daemon'], { label: 'daemon' });
  const wait =
    'for i in $(seq 1200); do [ -S /run/trellis/trellis.sock ] && exit 0; sleep 0.1; done; exit 1';
  const problem = await Promise.race([
    host
      .exec(wait, { timeoutMs: 150_000 })
      .then(({ code }) => (code === 0 ? null : 'it did not start within two minutes')),
    daemon.exited.then(() => 'it exited'),
  ]);
  if (problem === null) return;
  const reason = `${problem}; its last output: ${lastLines(daemon.log())}`;
  throw commandFailed(`trellis daemon on ${host.name}`, reason);
}

async function joinHost(host: LocalHost, invite: string): Promise<void> {
  await host.mustExec(['trellis', 'join', '--name', host.name, '--json'], {
    input: invite,
    timeoutMs: 60_000,
  });
  const { code, stderr } = await login(host);
  if (code !== 0) throw commandFailed(`trellis login on ${host.name}`, stderr.trim());
}

/** Logs the operator in on a host, so that changes can be made from any host of the local cluster. */
async function login(host: LocalHost): Promise<CommandResult> {
  host.writeFile(passphrasePath, readFileSync(passphraseFile), 0o600);
  const words = ['login', '--operator', operator, '--passphrase-file', passphrasePath];
  const result = await host.trellis(words, { timeoutMs: 60_000 });
  await host.mustExec(['rm', passphrasePath]);
  return result;
}

const readyWithinMs = 60_000;

async function waitUntilReady(host: LocalHost, count: number): Promise<void> {
  const deadline = Date.now() + readyWithinMs;
  for (;;) {
    const answer = await host.exec(['trellis', 'host', 'ls', '--json']);
    const hosts = answer.code === 0 ? (JSON.parse(answer.stdout) as { state: string }[]) : [];
    if (hosts.filter(({ state }) => state === 'ready').length === count) return;
    if (Date.now() > deadline) {
      throw new ClusterError('TIMED_OUT', {
        what: 'waiting for the hosts',
        seconds: readyWithinMs / 1000,
        todo: `the last response was: ${answer.stdout.slice(0, 500) || answer.stderr.slice(0, 500)}`,
      });
    }
    await new Promise((next) => setTimeout(next, 100));
  }
}

function checkTools(): void {
  const missing = tools.filter((tool) => programPath(tool) === undefined);
  if (missing.length === 0) return;
  throw new ClusterError('TOOL_MISSING', {
    tool: missing.join(', '),
    how: 'apt-get install docker.io iproute2 iptables nftables curl util-linux',
  });
}

async function main(argv: readonly string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    args: [...argv],
    allowPositionals: true,
    options: {
      nodes: { type: 'string', short: 'n', default: '3' },
      json: { type: 'boolean', default: false },
      yes: { type: 'boolean', default: false },
    },
  });
  const progress = (text: string) => process.stderr.write(`${text} ...\n`);
  const print = (data: unknown, text: string) =>
    process.stdout.write(values.json ? `${JSON.stringify(data)}\n` : `${text}\n`);
  const [verb = '', name = ''] = positionals;
  if (verb === 'up') {
    // On Ctrl-C, remove a partially created cluster, but never one that already existed.
    if (!clusterExists())
      process.once('SIGINT', () => void devDown().finally(() => process.exit(130)));
    const status = await devUp(Number(values.nodes), progress);
    print(status, `${describe(status)}\n\nTo remove it, run: trellis dev down`);
  } else if (verb === 'down') {
    const wasUp = await devDown();
    print({ wasUp }, wasUp ? 'removed the local cluster' : 'there is no local cluster to remove');
  } else if (verb === 'provider') serveProvider(lanName);
  else if (['add', 'rm', 'stop'].includes(verb)) {
    await (verb === 'add' ? devAdd(progress) : devRemove(name, verb === 'stop', progress));
    print(devStatus(), describe(devStatus()));
  } else if (verb === 'status') {
    const status = devStatus();
    print(status, describe(status));
    // Like `trellis status`, exit with code 1 if the cluster is not up.
    if (!status.isUp) process.exitCode = 1;
  } else throw usageError('expected up, add, stop, rm, down or status', 'dev');
}

function describe(status: DevStatus): string {
  if (status.isStarting === true)
    return 'the local cluster is still starting: `trellis dev up` is running';
  if (!status.isUp) return 'no local cluster is running; create one with: trellis dev up -n 3';
  const rows = status.hosts.map(
    ({ name, ip, enter, rented }) =>
      `${name}  ${ip}  ${enter ?? 'off'}${rented ? `  # rented as ${rented}` : ''}`,
  );
  const socket = status.hosts.find((host) => host.socket !== null)?.socket ?? '';
  return [
    'Hosts, with their addresses and the command for a shell on each:',
    ...rows,
    '',
    `From this machine: TRELLIS_SOCKET=${socket} trellis status`,
    `Operator ${operator}, passphrase in ${status.passphraseFile}`,
  ].join('\n');
}

if (import.meta.main) {
  try {
    await main(process.argv.slice(2));
  } catch (error) {
    const { code, message, details } = asClusterError(error);
    const text = process.argv.includes('--json')
      ? JSON.stringify({ error: { code, message, details } })
      : `error ${code}: ${message}`;
    process.stderr.write(`${text}\n`);
    process.exitCode = errorTable[code].exit;
  }
}
