/**
 * `project ground`: reports what a client needs to know before converting a Compose file to desired state. That
 * includes the existing roles, and whether their hosts can hold leases, without which a project cannot fail over with
 * its data.
 */
import { z } from 'zod';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import { claimsWith, hasImagePorts } from '../../../crdt/addresses/host-claims.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { UnmanagedVolume } from '../../../plugins/container-runtime.ts';
import { asClusterError } from '../../base/errors.ts';
import { storageFactOf } from '../../exclusive/storage-facts.ts';
import { hostNames } from '../../member/host-names.ts';
import type { NodeApi } from '../../node-api.ts';
import type { LeaseName } from '../../lease/model.ts';
import { leaseNameOf, leaseNameOfService } from '../../plan/leases/leases.ts';
import { soleVoterOf } from '../../plan/leases/sole-voter.ts';
import type { ProjectGround } from '../../answers/project.ts';
import { regularMembers } from '../../exclusive/members.ts';
import { handle } from '../handle.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { filesOf } from '../desired/file.ts';
import { hasOutdatedFiles } from '../data/earlier-copies.ts';
import { inspectPathOn, withFiles } from '../data/inspect-path.ts';
import { lackingParts, partsSchema } from '../hosts/host-parts.ts';
import { instancesOf, hostFactOf } from '../../health/state/host-rows.ts';
import { declaredPorts, imageChecks, imageUsers } from '../images/image-config.ts';
import { worldOf } from '../../health/state/lease-view.ts';
import { originRow, projectsFrom } from './project-origin.ts';
import { projectCount } from './first-hosts.ts';
import { importsOf } from './project-imports.ts';
import { projectResources } from './project-resources.ts';
import { variablesRow } from './project-settings.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { waitAtMost } from '../until.ts';
import { isHome } from '../../member/self.ts';
import { roleRows } from '../../health/state/role-rows.ts';

/** How long to wait for a newly started guard process to report its capabilities. */
const guardWaitMs = 5_000;

export const projectOperations: readonly Operation[] = [
  handle(serviceCommands['project ground'], {
    params: { uses: partsSchema.optional(), findsImports: z.boolean().optional() },
    run: async (context, given) => {
      const node = nodeOf(context, given);
      // Without the status of its guard process, this host is reported as unable to hold leases.
      await waitAtMost(context, guardWaitMs, () => context.leases?.status() !== null || null);
      const faults = gateFaults(context, node);
      const storage = node.envView().storage.get(given.project);
      const hosts = regularMembers(node);
      const alive = hosts.filter(({ liveness }) => liveness === 'alive');
      const path = `${projectsDir}/${given.project}`;
      const full = storage === undefined ? await withFiles(context, alive, path) : [];
      const self = full.find(({ id }) => id === node.self.host);
      const begun =
        self === undefined ? null : await inspectPathOn(context, self, `${path}/volumes`);
      const volumes = storage === undefined && isHome(node) ? await volumesHere(context) : null;
      const voter =
        storage === undefined && alive.length === 2 ? soleVoterOf(node.planInputs()) : null;
      const { uses = [], images = [] } = given;
      const lacking = uses.length === 0 ? null : await lackingParts(context, alive, uses);
      const declared = await portsOnHosts(context);
      const asked = [...(await declaredPorts(context, images, given.project))];
      return {
        level: node.envView().needs ?? firstLevel,
        project:
          storage === undefined
            ? null
            : {
                role: storage.role,
                mayMove: storage.isExclusive,
                source: storage.source,
                hasFiles: filesOf(node, storage.source).length > 0,
                ...originRow(node, storage),
                ...holderRow(node, storage),
              },
        takesEmpty: true as const,
        imported: await importsOf(context, given, full),
        ...((node.envView().encryption ?? 'off') === 'off' && { isPlainNetwork: true as const }),
        resources: projectResources(node),
        ...secretsRow(node, given.project),
        ...variablesRow(node.envView(), given.project, context.isViewer === true),
        roles: roleRows(node).map(({ name, hosts: carriers }) => ({ name, hosts: carriers })),
        hosts: hosts.map((host) => ({
          name: host.name,
          roles: host.roles,
          isSelf: host.id === node.self.host,
          isAlive: host.liveness === 'alive',
          leaseFault: faults.get(host.id) ?? null,
          ...(host.id === voter?.id ? { isSoleVoter: true as const } : {}),
          ...projectCountRow(node, host),
          hasFiles: full.some(({ id }) => id === host.id),
          ...lastUseRow(node, host, { name: given.project, path }),
          ports: portsOn(node, host, declared),
          ...(lacking?.has(host.name) && { lacks: lacking.get(host.name)! }),
        })),
        ...(given.checks !== undefined && {
          checks: await imageChecks(context, given.checks, given.project),
          users: await imageUsers(context, given.checks, given.project),
        }),
        ...(asked.length === 0 ? {} : { declared: Object.fromEntries(asked) }),
        ...(storage === undefined && {
          others: projectsFrom(node, { isSelf: true }),
          othersElsewhere: projectsFrom(node, { isSelf: false }),
        }),
        ...(volumes === null ? {} : { volumes, begun: begun?.full ?? [] }),
      };
    },
  }),
];

function secretsRow(node: NodeApi, project: string): Pick<ProjectGround, 'secrets'> {
  const secrets = [...node.envView().secrets.values()]
    .filter(({ name, version }) => name.startsWith(`${project}.`) && version !== undefined)
    .map(({ name, source }) => [name, source] as const);
  return secrets.length === 0 ? {} : { secrets: Object.fromEntries(secrets) };
}

function projectCountRow(
  node: NodeApi,
  host: HostView,
): Pick<ProjectGround['hosts'][number], 'projects'> {
  const self = node.hosts().find(({ id }) => id === node.self.host);
  const { engine } = hostFactOf(node, host) ?? {};
  const isAlike = host.processors?.[0] === self?.processors?.[0];
  if (host.isDrained || engine !== 'ok' || !isAlike) return {};
  return { projects: projectCount(node, host.id) };
}

function holderRow(
  node: NodeApi,
  { id }: Storage,
): Pick<NonNullable<ProjectGround['project']>, 'runsOn'> {
  const holder = node.leaseHolders().get(leaseNameOf(node.env, { kind: 'storage', id }));
  const runsOn = holder === undefined ? undefined : hostNames(node).get(holder.host);
  return runsOn === undefined ? {} : { runsOn };
}

async function portsOnHosts(context: OperationContext): Promise<Parameters<typeof claimsWith>[0]> {
  const services = [...nodeOf(context).envView().services.values()].filter(hasImagePorts);
  const found = services.map(async ({ image: reference, source: project }) => {
    const ports = (await declaredPorts(context, [reference], project)).get(reference) ?? [];
    return { reference, project, ports };
  });
  return await Promise.all(found);
}

/**
 * Returns the host ports that services occupy on this particular host, excluding ports that are published on every
 * host. A standby instance, whose lease another host holds, occupies none.
 */
function portsOn(
  node: NodeApi,
  host: HostView,
  declared: Parameters<typeof claimsWith>[0],
): readonly string[] {
  const { services } = node.envView();
  const inputs = node.committedPlan()?.inputs;
  const leaseOf = (id: ObjectId): LeaseName | null =>
    inputs === undefined ? null : leaseNameOfService(id, inputs);
  const holders = node.leaseHolders();
  const claimsOf = claimsWith(declared);
  const found = instancesOf(node, host).instances.flatMap(({ service: name }) => {
    const service = services.get(name);
    const lease = service === undefined ? null : leaseOf(service.id);
    const isElsewhere = lease !== null && holders.get(lease)?.host !== host.id;
    const claims = service === undefined || isElsewhere ? [] : claimsOf(service);
    return claims.flatMap(({ key, isEverywhere }) => (isEverywhere ? [] : [key]));
  });
  return [...new Set(found)].toSorted();
}

/**
 * Lists this host's volumes that Trellis does not manage. Returns null if there is no container engine or it does not
 * respond.
 */
async function volumesHere(context: OperationContext): Promise<readonly UnmanagedVolume[] | null> {
  if (context.runtime === null) return null;
  try {
    return await context.runtime.othersVolumes();
  } catch (error) {
    const { code, message } = asClusterError(error);
    context.log.info('project.volumes-not-looked', { failure: code });
    context.progress(`could not list the volumes in this host's container engine: ${message}`);
    return null;
  }
}

/** Maps each host that cannot run exclusive services to the reason. Hosts that are not listed can run them. */
function gateFaults(context: OperationContext, node: NodeApi): ReadonlyMap<HostId, string> {
  const { facts, status } = worldOf(node, context.leases);
  const reported = new Map(facts.map(({ host, fact }) => [host.id, fact.gateFault]));
  reported.set(node.self.host, status === null ? 'no guard is running' : status.gateFault);
  return new Map([...reported].flatMap(([host, fault]) => (fault === null ? [] : [[host, fault]])));
}

function lastUseRow(
  node: NodeApi,
  host: HostView,
  storage: { readonly name: string; readonly path: string },
): Pick<ProjectGround['hosts'][number], 'filesUsedUntilMs' | 'hasOutdatedFiles'> {
  const fact = storageFactOf(node, host);
  const atMs = fact?.left?.find((one) => one.path === storage.path)?.atMs;
  return {
    ...(typeof atMs === 'number' && Math.abs(atMs) < 8e15 && { filesUsedUntilMs: atMs }),
    ...(hasOutdatedFiles(node, fact, storage) && { hasOutdatedFiles: true }),
  };
}
