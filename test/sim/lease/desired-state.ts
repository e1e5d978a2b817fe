/**
 * The desired state that operators have set, which daemons receive with a delay. Each change creates a new immutable
 * value.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardDesired, LeaseDesired } from '../../../daemon/lease/guard-api.ts';
import type { ChosenConfig, OnLoss, ProfileName } from '../../../daemon/lease/model.ts';
import type { LeaseSpec, LeaseWorldOptions } from './options.ts';
import { configHash } from '../../../daemon/lease/chain/voter-config.ts';
import { hostIdOf } from './machine.ts';

export interface DesiredLeaseState {
  readonly spec: LeaseSpec;
  readonly profile: ProfileName;
  readonly onLoss: OnLoss;
  readonly candidates: readonly HostId[];
  /** Whether each host may acquire the lease, by host index. */
  readonly mayAcquire: readonly boolean[];
  readonly isFrozen: boolean;
}

export interface DesiredState {
  readonly version: number;
  /** The voter configuration that all hosts start with, or null if the first host creates it. */
  readonly founding: ChosenConfig | null;
  readonly hosts: readonly HostId[];
  readonly witness: number | null;
  readonly leases: readonly DesiredLeaseState[];
  readonly isFrozen: boolean;
  /** Changing this text clears the backoff that keeps candidates from retrying. */
  readonly why: string;
  readonly votersWanted: readonly HostId[] | null;
  /** Whether each host has a failing health probe, by host index. */
  readonly failing: readonly boolean[];
}

export function initialDesiredState(options: LeaseWorldOptions): DesiredState {
  const hosts = Array.from({ length: options.hostCount }, (_, index) => hostIdOf(index));
  return {
    version: 0,
    founding: options.isFounded
      ? chainTo(hosts.slice(0, options.voterCount), options.ttlMsMax)
      : null,
    hosts,
    witness: options.witness,
    leases: options.leases.map((spec, index) => ({
      spec,
      profile: spec.profile,
      onLoss: spec.onLoss,
      candidates: (options.candidates[index] ?? []).map((host) => hosts[host] as HostId),
      mayAcquire: hosts.map(() => true),
      isFrozen: false,
    })),
    isFrozen: false,
    why: '',
    votersWanted: null,
    failing: hosts.map(() => false),
  };
}

export function desiredOf(
  truth: DesiredState,
  index: number,
  chosen: ChosenConfig | null,
): GuardDesired {
  return {
    v: 1,
    clusterId: 'c'.repeat(32),
    cluster8: 'cccccccc',
    env: 'e',
    self: truth.hosts[index] as HostId,
    peers: truth.hosts.map((host, at) => ({
      host,
      name: `h${at}`,
      node: host as never,
      addresses: [],
    })),
    leases: truth.leases.map((lease) => ({
      name: lease.spec.name,
      title: lease.spec.name,
      profile: lease.profile,
      onLoss: lease.onLoss,
      candidates: lease.candidates,
      mayAcquire: lease.mayAcquire[index] === true,
      why: truth.why,
      isFrozen: lease.isFrozen,
      gate: lease.spec.hasGate ? lease.spec.name.replaceAll('/', '') : null,
      traffic: lease.spec.hasGate ? ['169.254.0.1'] : [],
      fence: lease.spec.fence,
      fenceCommand: lease.spec.fence === 'command' ? ['fence'] : [],
      lockDelayMs: lease.spec.lockDelayMs,
      onDaemonDown: lease.spec.onDaemonDown,
      ...(lease.spec.copyLagMsMax !== undefined && { copyLagMsMax: lease.spec.copyLagMsMax }),
    })),
    chosen,
    isFounder: index === 0,
    votersWanted: truth.votersWanted,
    isFrozen: truth.isFrozen,
    failingProbes: truth.failing[index] === true ? ['engine'] : [],
    isWitness: truth.witness === index,
  };
}

/** Builds a lease that is acquired by command instead of being configured. Only locks have a cgroup gate. */
export function leaseByCommand(name: string, host: HostId): LeaseDesired {
  return {
    name,
    title: name,
    profile: 'fast',
    onLoss: 'stop',
    candidates: [host],
    mayAcquire: true,
    why: '',
    isFrozen: false,
    gate: name.startsWith('lock/') ? name.replaceAll('/', '') : null,
    traffic: [],
    fence: 'none',
    fenceCommand: [],
    lockDelayMs: 0,
    onDaemonDown: 'stay',
  };
}

/**
 * Builds a chain of configurations that grows from one voter to the given set, each approved by all previous voters,
 * and returns the last one.
 */
export function chainTo(voters: readonly HostId[], ttlMsMax: number): ChosenConfig {
  let chosen: ChosenConfig = {
    config: {
      env: 'e',
      n: 0,
      prevHash: '',
      generation: 0,
      voters: voters.slice(0, 1),
      ttlMsMax,
      floors: [],
      floorRest: 0,
    },
    electorate: [],
    votes: [],
  };
  for (let count = 2; count <= voters.length; count++) {
    const before = chosen.config;
    chosen = {
      config: {
        ...before,
        n: before.n + 1,
        prevHash: configHash(before),
        voters: voters.slice(0, count),
      },
      electorate: before.voters,
      votes: before.voters,
    };
  }
  return chosen;
}
