/** Operations that create, join and leave a cluster, and that show information about this host. */
import { z } from 'zod';
import { hostname } from 'node:os';
import { isAbsolute } from 'node:path';
import { nameSchema } from '../../../crdt/records.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import { dnsLabelOf } from '../../trust/identity.ts';
import { roleChoices } from '../hosts/role-conflicts.ts';
import { handle } from '../handle.ts';
import { nodeOf } from '../operation.ts';
import { apiPortDefault, metaParam, withPort } from './host-params.ts';
import { inviteOperations, type InviteDeps } from './invite.ts';
import { clusterOf, type Lifecycle } from './lifecycle.ts';
import type { Operation, OperationContext } from '../operation.ts';
import type { HostTools } from '../tools.ts';
import { warningMark } from '../../answers/wire.ts';
import { addressCheck, isForeignAddress, nonMemberAddresses } from '../doctor/doctor-host.ts';
import { leaveOperation } from './leave.ts';
import { clusterCommands } from '../../commands/core/cluster.ts';
import { monitoringCommands } from '../../commands/core/monitoring.ts';
import { isIP } from 'node:net';
import { findHost } from '../find-host.ts';
import { pollUntil } from '../until.ts';
import { hostCommands, reconnectMsMax } from '../../commands/core/hosts.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { refuseRemoved, removedError } from '../../member/self.ts';

export function clusterOperations(
  deps: InviteDeps & { readonly tools?: HostTools },
): readonly Operation[] {
  const { lifecycle } = deps;
  return [
    init(lifecycle),
    join(lifecycle, deps.tools),
    leaveOperation(lifecycle, deps.tools),
    handle(monitoringCommands.info, (context) => {
      const { host } = lifecycle;
      const cluster = lifecycle.cluster();
      if (lifecycle.isQuarantined?.() === true)
        return { isMember: false, trouble: new ClusterError('QUARANTINED').message, ...host };
      if (cluster === null) return { isMember: false, ...host };
      const { node } = cluster;
      const self = node.hosts().find(({ id }) => id === node.self.host);
      const fact = node.fact(hostTopic, node.self.node)?.value;
      const members = node.members();
      const removed = removedError(node);
      return {
        isMember: removed === null,
        ...(removed === null ? {} : { trouble: removed.message }),
        ...host,
        clusterId: node.clusterId,
        clusterName: node.clusterName,
        env: node.env,
        environments: node.environments(),
        host: { id: node.self.host, node: node.self.node, name: self?.name ?? null },
        roles: self?.roles ?? [],
        ...(self && roleChoices(node.envView(), self)),
        addresses: fact?.addresses ?? [],
        advertise: fact?.advertise ?? self?.address ?? null,
        api: cluster.apiPeers()[0] ?? null,
        caPem: cluster.caPem,
        peerPort: fact?.peerPort ?? null,
        isReady: fact?.isReady ?? false,
        engine: fact?.engine ?? null,
        members: {
          total: members.length,
          alive: members.filter(({ liveness }) => liveness === 'alive').length,
        },
        operator: context.caller.session?.operator ?? null,
      };
    }),
    reconnect(lifecycle),
    ...inviteOperations(deps),
  ];
}

function init(lifecycle: Lifecycle): Operation {
  const path = z.string().max(4_000).refine(isAbsolute, 'must be an absolute path').optional();
  return handle(clusterCommands.init, {
    params: {
      env: nameSchema.optional(),
      passphrase: z.string().max(1_024).optional(),
      meta: metaParam,
      recoveryFile: path,
      restore: path,
      recovery: z.string().max(1_000).optional(),
    },
    run: async (context, given) => {
      assertNotMember(lifecycle);
      const { name = null, env = null, restore: file, recovery = null } = given;
      const request = {
        operator: given.operator,
        passphrase: given.passphrase ?? null,
        hostName: given.hostName ?? null,
        roles: given.roles,
        meta: given.meta,
        recoveryFile: given.recoveryFile ?? null,
      };
      if (file !== undefined) {
        const hooks = operationHooks.find((one) => one.openBackup !== undefined)!;
        const opened = await hooks.openBackup!({ ...request, name, env, file, recovery }, context);
        return lifecycle.init(opened, context);
      }
      if (name === null)
        throw new ClusterError('INVALID', { reason: 'name is required', fields: ['name'] });
      if (recovery !== null) throw invalid('recovery can only be used with restore');
      const hostName = request.hostName ?? dnsLabelOf(hostname());
      return lifecycle.init({ ...request, name, env: env ?? 'default', hostName }, context);
    },
  });
}

function join(lifecycle: Lifecycle, tools: HostTools | undefined): Operation {
  return handle(clusterCommands.join, {
    params: {
      peers: z
        .array(
          z.string().min(1).max(300),
          'is required: when you pass only the code, specify a cluster member with --peer ADDR:PORT',
        )
        .min(1)
        .max(32),
      caPem: z
        .string(
          "is required: when you pass only the code, also pass the cluster's CA certificate with --ca-file FILE; or save the complete output line of `trellis invite` and pass it with --code-file FILE",
        )
        .min(1)
        .max(20_000),
      code: z.string().min(1).max(200),
      meta: metaParam,
    },
    run: async (context, given) => {
      assertNotMember(lifecycle);
      if (tools !== undefined) await warnOfForeignAddress(context, tools);
      return lifecycle.join(
        {
          peers: given.peers.map((peer) => withPort(peer, apiPortDefault)),
          caPem: given.caPem,
          code: given.code,
          hostName: given.hostName ?? dnsLabelOf(hostname()),
          roles: given.roles,
          meta: given.meta,
        },
        context,
      );
    },
  });
}

async function warnOfForeignAddress(context: OperationContext, tools: HostTools): Promise<void> {
  const own = nonMemberAddresses(tools);
  if (!isForeignAddress(own)) return;
  const { result, detail, todo } = await addressCheck(own, [], tools);
  if (result !== 'ok') context.progress(`${warningMark}${detail}; ${todo}`);
}

function assertNotMember(lifecycle: Lifecycle): void {
  const cluster = lifecycle.cluster();
  if (cluster === null) return;
  refuseRemoved(cluster.node);
  throw new ClusterError('ALREADY_MEMBER', { cluster: cluster.node.clusterName });
}

const address = z
  .string()
  .max(45)
  .refine(
    (text) => isIP(text) !== 0 && !text.includes('%'),
    'must be an IP address, without a port',
  );

/** Reconnects to a member after both that member and this host have changed their addresses. */
function reconnect(lifecycle: Lifecycle): Operation {
  return handle(hostCommands['host reconnect'], {
    params: { address },
    run: async (context, given) => {
      const node = nodeOf(context, given);
      const cluster = clusterOf(lifecycle);
      const { name, node: peer } = findHost(node, given.host);
      if (peer === node.self.node)
        throw invalid(`${name} is this host; run the command on another member`);
      const isConnected = (): boolean =>
        node.members().some((member) => member.node === peer && member.isConnected);
      if (isConnected()) return { host: name, wasConnected: true };
      if (given.dryRun)
        return {
          host: name,
          wasConnected: false,
          plan: [`connect to ${name} at ${given.address}`],
        };
      context.progress(`connecting to ${name} at ${given.address}`);
      cluster.dialAt(peer, given.address);
      try {
        return await pollUntil(context, {
          timeoutMs: reconnectMsMax,
          check: () => (isConnected() ? { host: name, wasConnected: false } : null),
          timedOut: () =>
            new ClusterError('CONFLICT', {
              reason: `${name} did not respond at ${given.address} within ${reconnectMsMax / 1000} s`,
              todo: `run \`trellis info\` on ${name} to check its address, and make sure that this host can reach its peer port`,
            }),
        });
      } catch (error) {
        cluster.dialAt(peer, null);
        throw error;
      }
    },
  });
}
