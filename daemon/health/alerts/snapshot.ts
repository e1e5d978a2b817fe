/** Builds the input for finding alerts: this host's current view of all hosts, leases and exclusive services. */
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import type { GuardStatus } from '../../lease/guard-api.ts';
import type { NodeApi } from '../../node-api.ts';
import { instancesOf } from '../state/host-rows.ts';
import type { ServiceProblem } from './service-problems.ts';
import { leaseSubjects } from '../../plan/leases/leases.ts';
import type { Symptom, Problem } from '../../base/problem.ts';
import { isGone } from './alert.ts';
import { checkedProblems, raisesAlerts } from '../checks.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { LeaseFact } from '../../exclusive/facts.ts';
import { aliveHosts } from '../../exclusive/members.ts';

export interface AlertHost {
  readonly host: HostId;
  readonly name: string;
  readonly isSelf: boolean;
  readonly liveness: 'alive' | 'suspect' | 'dead' | 'left';
  /** Milliseconds since the last message from the host's daemon, or null if none has arrived since this daemon started. */
  readonly lastSeenMs: number | null;
  readonly isConnected: boolean;
  /** Whether the host's daemon is connected to its guard process. */
  readonly hasGuard: boolean;
  /** Why the host cannot freeze the containers of a service that loses its lease, or null if no problem was reported. */
  readonly gateFault: string | null;
  readonly held: LeaseFact['held'];
  /** Leases that the host is configured to take over but currently cannot acquire, each with the reason. */
  readonly unfit: LeaseFact['unfit'];
  /** The feature level of the host's release (see `crdt/levels.ts`), if the host has reported it. */
  readonly level?: number;
}

/** An exclusive service and the hosts on which it is running. */
export interface AlertWork {
  readonly lease: string;
  readonly service: string;
  /** The live hosts whose container engine reports the service as running. */
  readonly runsOn: readonly HostId[];
  /** The live hosts that cannot start the service because they lack its secrets. */
  readonly waitsForSecretsOn?: readonly HostId[];
  /** False if an operator stopped the service. Defaults to true. */
  readonly isEnabled?: boolean;
  /** Whether the service moves to another host when the daemon of its lease holder stays down. */
  readonly movesWithoutDaemon: boolean;
}

export interface AlertSnapshot {
  readonly env: string;
  readonly self: HostId;
  /** The daemon's version. The guard process is expected to have the same version. */
  readonly version: string;
  /** The status of the local guard process, or null if it is not responding. */
  readonly status: GuardStatus | null;
  readonly hosts: readonly AlertHost[];
  readonly work: readonly AlertWork[];
  readonly checked: readonly Problem[];
  /** The feature level that the environment requires. */
  readonly needs: number;
  /**
   * Whether this host's Trellis release is too old to read the latest placement plan or to write the next one. See
   * `NodeApi.isBehind`.
   */
  readonly isBehind: boolean;
  /** Problems of the services that this host is responsible for reporting. */
  readonly problems?: readonly ServiceProblem[];
  readonly faults?: readonly Symptom[];
  /** Names of hosts that were removed from the cluster but are still online. */
  readonly returned: readonly string[];
  /** Problems with revoked logins and removed operators. */
  readonly access: readonly Problem[];
  readonly wallMs: number;
  /** How long this daemon has been checking for alerts. */
  readonly upMs: number;
}

export function alertSnapshot(
  node: NodeApi,
  leases: LeaseApi,
  now: Pick<AlertSnapshot, 'version' | 'wallMs' | 'upMs'>,
): AlertSnapshot {
  const status = leases.status();
  const facts = new Map(leases.facts().map(({ owner, fact }) => [owner, fact]));
  const members = new Map(node.members().map((member) => [member.host, member]));
  const hosts = node.hosts().map((host): AlertHost => {
    const member = members.get(host.id);
    const isSelf = host.id === node.self.host;
    const fact = facts.get(host.node);
    return {
      host: host.id,
      name: host.name,
      isSelf,
      liveness: host.liveness,
      lastSeenMs: member?.lastSeenMs ?? null,
      isConnected: isSelf || member?.isConnected === true,
      hasGuard: isSelf ? status !== null : (fact?.leasePort ?? 0) > 0,
      gateFault: (isSelf ? status?.gateFault : fact?.gateFault) ?? null,
      held: isGone(host) ? [] : (fact?.held ?? []),
      unfit: fact?.unfit ?? [],
      ...(host.level === undefined ? {} : { level: host.level }),
    };
  });
  const work = facts.size > 0 ? exclusiveWork(node) : [];
  return {
    ...now,
    env: node.env,
    self: node.self.host,
    status,
    hosts,
    work,
    checked: checkedProblems(node, now.wallMs, raisesAlerts),
    needs: node.envView().needs ?? firstLevel,
    returned: node.returned(),
    access: node.accessProblems(),
    isBehind: node.isBehind(),
  };
}

function exclusiveWork(node: NodeApi): AlertWork[] {
  const view = node.envView();
  const inputs = {
    env: node.env,
    services: [...view.services.values()],
    storage: [...view.storage.values()],
  };
  const reported = Map.groupBy(
    aliveHosts(node).flatMap((host) =>
      instancesOf(node, host).instances.map((fact) => ({ host: host.id, fact })),
    ),
    ({ fact }) => fact.service,
  );
  const hostsWhere = (service: string, test: (fact: InstanceFact) => boolean): HostId[] => [
    ...new Set(reported.get(service)?.flatMap(({ host, fact }) => (test(fact) ? host : []))),
  ];
  return [...leaseSubjects(inputs).values()].flatMap(({ lease, services, settings }) =>
    services.map(({ name, isEnabled }) => ({
      lease,
      service: name,
      isEnabled,
      runsOn: hostsWhere(name, ({ state }) => state === 'running'),
      waitsForSecretsOn:
        view.secrets.size === 0 ? [] : hostsWhere(name, (fact) => 'missingSecrets' in fact),
      movesWithoutDaemon: settings.onDaemonDown === 'move',
    })),
  );
}
