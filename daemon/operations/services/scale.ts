/** Computes the change that `trellis service scale` makes. A Compose service is spread as by `deploy.replicas`. */
import { pinReason, sharedWriteOf } from '../../../crdt/compose/pinning.ts';
import { writtenFiles } from '../../../crdt/compose/written-files.ts';
import type { LeafMap, LeafPut } from '../../../crdt/document/leaves.ts';
import type { Range, Service } from '../../../crdt/objects.ts';
import { isComposeService } from '../../../crdt/projects/ownership.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { withFiles } from '../data/inspect-path.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { isExclusive } from '../../health/services/service-rows.ts';
import { aliveHosts } from '../../exclusive/members.ts';

interface Count {
  readonly range: Range;
  readonly perHost: boolean;
}

interface Scaling {
  readonly puts: readonly Omit<LeafPut, 'object'>[];
  readonly warnings: readonly string[];
}

/** Matches the stored fields that keep a Compose service on its project's host. */
const projectHostField = /^\/(follows|imageVolumes|keeps)(\/|$)/;

/** Throws CONFLICT if the service cannot have this number of instances. */
export async function scalingOf(
  context: OperationContext,
  service: Service,
  { range, perHost }: Count,
): Promise<Scaling> {
  const node = nodeOf(context);
  const where = perHost ? 'perHost' : 'perRole';
  const puts = [
    { pointer: `/count/${where}/min`, value: range.min },
    { pointer: `/count/${where}/max`, value: range.max },
  ];
  const isOne = range.min === 1 && range.max === 1;
  const now = node.reader(envDoc(node)).leaves(service.id);
  // Reading a past version takes long in a large configuration, and matters only for a project with storage.
  const applied = node.envView().storage.has(service.source)
    ? node.readerAtLastApply(envDoc(node), service.source)?.leaves(service.id)
    : undefined;
  const wasWithProject = applied?.get('/follows') === service.source;
  if (isOne && !perHost && wasWithProject && service.follows === undefined)
    return { puts: asApplied(now, applied), warnings: [] };
  if (isComposeService(service) && service.run === undefined && (!isOne || perHost)) {
    const reason = await stayReason(context, service);
    if (reason === null) return spread(service, now, puts);
    if (isExclusive(node, service)) throw pinnedError(service, reason, { range, perHost });
  }
  if (!isOne) refuseExclusive(node, service);
  if (!perHost) refuseOnEachHost(service, range);
  const isDisabled = applied?.get('/count/perRole/max') === 0;
  const warning = `${service.name} has \`replicas: 0\` in its Compose file, so it runs without its volumes, ports and \`depends_on\`; to get those, change the number in the file and apply it`;
  return { puts, warnings: isDisabled && range.max > 0 ? [warning] : [] };
}

function spread(service: Service, now: LeafMap, count: Scaling['puts']): Scaling {
  const removed = [...now.keys()].filter((pointer) => projectHostField.test(pointer));
  return {
    puts: [...count, ...removed.map((pointer) => ({ pointer, value: null }))],
    warnings: [...writtenFiles({ keeps: service.keeps }).keys()].map(
      (target) =>
        `${target} is read-only and has the applied contents while ${service.name} can run on several hosts`,
    ),
  };
}

/** Returns a spread service to its project's host, so that it matches its Compose file again. */
function asApplied(now: LeafMap, applied: LeafMap): Scaling['puts'] {
  return [...new Set([...now.keys(), ...applied.keys()])]
    .filter((pointer) => projectHostField.test(pointer) || pointer.startsWith('/count/'))
    .map((pointer) => ({ pointer, value: applied.get(pointer) ?? null }));
}

/** Explains why a Compose service has to stay on its project's host, or returns null if it can be spread. */
async function stayReason(context: OperationContext, service: Service): Promise<string | null> {
  const node = nodeOf(context);
  const { name, source } = service;
  const view = node.envView();
  const project = new Map(ownerOf(view, service).services.map((one) => [one.name, one]));
  const reason = pinReason(name, project) ?? sharedWriteOf(service);
  if (reason !== null) return reason;
  if (project.get(`${name}-2`)?.image === service.image)
    return `has the replica ${name}-2 on the project's host`;
  const hosts = aliveHosts(node, service.role);
  const full = await withFiles(context, hosts, `${view.storage.get(source)?.path}/image/${name}`);
  return full.length === 0
    ? null
    : 'has data in a volume that its image declares, which replicas on other hosts would start without';
}

function pinnedError(service: Service, reason: string, count: Count): ClusterError {
  const { name, source, ports, mounts } = service;
  const { range, perHost } = count;
  const stop = `stop it with \`trellis service stop ${name}\``;
  const isPublished = ports.some(({ host }) => host !== undefined);
  const unpublish = isPublished ? ', replace `ports` with `expose` and a site,' : '';
  const edit = `set \`deploy: { replicas: ${Math.max(range.max, 2)} }\` in the Compose file${unpublish} and apply it`;
  const risk =
    mounts === undefined ? '' : '; they would all use the same files, which corrupts a database';
  return new ClusterError('CONFLICT', {
    reason: `service ${name} cannot ${perHost ? 'run on every host' : 'leave the host'} of the Compose project ${source}: it ${reason}`,
    todo: range.max === 0 ? stop : `for more instances on that host, ${edit}${risk}`,
  });
}

function refuseExclusive(node: NodeApi, service: Service): void {
  if (!isExclusive(node, service)) return;
  const { name, run } = service;
  refuse(
    `service ${name} is ${run === undefined ? 'exclusive' : 'a job'}, so it has exactly one instance`,
    `remove ${run === undefined ? '`exclusive` and `follows`' : '`run`'} first, or stop it with \`trellis service stop\``,
  );
}

/** Throws CONFLICT if a total count is set for a service that is scaled per host. */
function refuseOnEachHost({ name, role, count }: Service, { min }: Range): void {
  if (count.perHost === undefined || count.perRole !== undefined) return;
  const { min: fewest, max: most } = count.perHost;
  const number = fewest === most ? String(fewest) : `${fewest} to ${most}`;
  const instead =
    min === 0
      ? `stop it with \`trellis service stop ${name}\``
      : `set the count per host with \`trellis service scale ${name} N --per-host\`, or choose the hosts with \`trellis role add ${role} --host HOST\` and \`trellis role rm\``;
  const reason = `service ${name} has no total instance count: it runs ${number} on each host with the role ${role}`;
  refuse(reason, instead);
}
