/** Implements `HostTools`, the host-level functions that operations need in addition to the node. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError } from '../base/errors.ts';
import { secretSource } from '../../plugins/api.ts';
import { DeploymentLogs } from '../operations/deployments/deployment-log.ts';
import { measureData } from '../operations/deployments/measure-data.ts';
import { freeBytes } from '../health/load/free-bytes.ts';
import type { MemberLifecycle } from './lifecycle.ts';
import type { AuditLog } from '../member/audit/audit-log.ts';
import type { TokenIssuer } from '../operations/operators/logins.ts';
import { describeLogin } from '../operations/operators/operator.ts';
import type { HostTools } from '../operations/tools.ts';
import { installCommand } from '../system/packages.ts';
import { tryProgram } from '../system/try-program.ts';
import { isInContainer } from '../system/container.ts';
import { keysFilesIn } from '../trust/recovery.ts';
import type { MachineControl } from '../member/machine-control.ts';
import { signedAuthority } from '../trust/proof.ts';
import { tryConnect } from '../system/try-connect.ts';

export function createHostTools(options: {
  readonly stateDir: string;
  readonly runDir: string;
  readonly machine: MachineControl;
  readonly advertise: string | null;
  life(): MemberLifecycle | null;
  audit(): AuditLog;
  readonly tokens: TokenIssuer;
}): HostTools {
  const workload = (): MemberLifecycle['workload'] => {
    const life = options.life();
    if (life?.workload.isStarted !== true) throw new ClusterError('DAEMON_STARTING');
    return life.workload;
  };
  return {
    machine: options.machine,
    advertise: options.advertise,
    removeMember: async (session, target, reason, lost) => {
      const life = options.life();
      if (life === null) throw new ClusterError('NOT_INITIALISED');
      await life.member.removeMember(session, target.node, reason, lost);
    },
    logInPerson: (token, group, person) => {
      const life = options.life();
      if (life === null) throw new ClusterError('NOT_INITIALISED');
      const session = life.member.tokens.sessionOfPerson(token, group, person);
      return { ...describeLogin(session), token: options.tokens.issue(session) };
    },
    rescanInventory: async () => workload().rescan(),
    missingParts: (paths) => (isInContainer() ? null : paths.filter((path) => !existsSync(path))),
    authority: () => {
      const life = options.life();
      const signed = life && signedAuthority(life.member.roster);
      if (signed === null) throw new ClusterError('NOT_INITIALISED');
      return signed;
    },
    audit: (entry) => options.audit().append(entry),
    auditLines: (max) => options.audit().newest(max),
    auditFault: (seen) => options.audit().fault(seen),
    auditHeadsOf: (node) => options.life()?.member.auditHeads.of(node) ?? [],
    unauthenticatedLines: (max) => options.audit().unauthenticated.newest(max),
    probe: async (host, port, ms) => (await tryConnect({ host, port }, ms))?.message ?? null,
    tryProgram,
    installCommand,
    faults: () => options.life()?.workload.faults() ?? [],
    keysFiles: () => keysFilesIn(options.stateDir),
    stateDir: () => options.stateDir,
    deploymentLogs: new DeploymentLogs(
      join(options.stateDir, 'plugins', 'deployments'),
      () => options.life()?.workload.find(secretSource)?.masker() ?? null,
    ),
    measureData,
    stateDiskFreeBytes: () => freeBytes(options.stateDir),
    freeBytes: (directory) => (existsSync(directory) ? freeBytes(directory) : null),
    dataDisks: async () => (await options.life()?.workload.disks.look()) ?? [],
    load: () => workload().load,
    plugin: (name) => {
      const running = workload().find(name);
      if (running !== null) return running;
      throw new ClusterError('PLUGIN_FAILED', { plugin: name, reason: 'it is not running' });
    },
    guardSocket: () => join(options.runDir, 'guard', 'guard.sock'),
  };
}
