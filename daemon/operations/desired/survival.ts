/**
 * Tells `plan` and `apply` whether a project keeps running after the loss of any one host, and what prevents that.
 * Whatever cannot be checked counts as an obstacle.
 */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import { isHostSpecific } from '../../../crdt/compose/host-paths.ts';
import { gpuDevices, lacksGpu } from '../../../crdt/containers/gpus.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { envMembers } from '../../exclusive/members.ts';
import { emptyDynamics, leaseSubjects, type LeaseSubject } from '../../plan/leases/leases.ts';
import { mightHold } from '../../plan/leases/candidates.ts';
import { LeaseView } from '../../plan/leases/lease-view.ts';
import { idleReason, obstaclesOf } from '../../plan/placement/eligibility.ts';
import { inspectPathOn } from '../data/inspect-path.ts';
import { spaceShortages } from '../data/replication-notes.ts';
import { quorumOf } from '../environments/quorum.ts';
import { lackingParts, partsMax } from '../hosts/host-parts.ts';
import { worldOf } from '../leases/lease-view.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { Proposal } from '../planning/planning.ts';
import type { ApplyNotes, Obstacle } from './apply-answers.ts';
import { requiredHostPaths } from './host-path-warnings.ts';

/** Returns why a host cannot do something, as a phrase that follows its name, or null if it can. */
type HostCheck = (host: PlanHost) => string | null;

const namedMax = 5;
const notChecked = 'could not be checked for the required paths and devices';

/** Returns nothing unless `source` is a project, which has a storage with its own name. */
export async function survivalNotes(
  context: OperationContext,
  { inputs, plan }: Pick<Proposal, 'inputs' | 'plan'>,
  source: string | undefined,
): Promise<Pick<ApplyNotes, 'survival'>> {
  const storage = inputs.storage?.find((one) => one.name === source && one.source === source);
  if (storage === undefined) return {};
  const node = nodeOf(context);
  const services = inputs.services.filter((one) => one.source === source && one.isEnabled);
  const subject = [...leaseSubjects(inputs).values()].find((one) => one.storage?.id === storage.id);
  const online = envMembers(node).filter(({ liveness }) => liveness === 'alive');
  const [lacks, cannotStore] = await Promise.all([
    deviceCheck(context, online, services),
    storageCheck(context, online, storage),
  ]);
  const unplaced = plan.unplaceable.filter((one) =>
    services.some(({ name }) => name === one.service),
  );
  const obstacles: Obstacle[] = [
    ...settingObstacles(context, storage, subject),
    ...serviceObstacles(services),
  ];
  if (unplaced.length > 0)
    obstacles.push({
      code: 'unplaceable',
      message: `No host can run ${listed([...new Set(unplaced.map(({ service }) => service))])}.`,
      remedy: 'Run `trellis plan advise` after applying the file.',
    });
  if (subject !== undefined && obstacles.every(({ code }) => code !== 'pinned')) {
    const view = new LeaseView(subject, inputs, emptyDynamics);
    const check: HostCheck = (host) =>
      idleReason(host) ??
      view.refusal(host)?.reason ??
      cannotStore(host) ??
      lacks(subject.services, host);
    obstacles.push(...tooFewHosts('the project', inputs.hosts, check));
  }
  const obstacleTo = obstaclesOf(inputs.roles, inputs.images);
  for (const service of services.filter(isSpread)) {
    const check: HostCheck = (host) =>
      idleReason(host) ?? obstacleTo(service, host) ?? lacks([service], host);
    obstacles.push(...tooFewHosts(service.name, inputs.hosts, check));
    const hosts = plan.placements.flatMap((one) => (one.service === service.id ? one.host : []));
    if (node.envView().failover === 'manual' && new Set(hosts).size < 2)
      obstacles.push({
        code: 'manual-failover',
        message: `${service.name} runs on one host, and failover is manual.`,
        remedy: 'Give it a second replica.',
      });
  }
  const stores = inputs.hosts.filter(
    (host) =>
      subject !== undefined &&
      host.isAlive &&
      mightHold(subject, inputs, host.id) &&
      cannotStore(host) === null,
  );
  const isReplicated = hasCopies(storage) && (storage.driver === 'iscsi' || stores.length > 1);
  const shown = inputs.hosts.length > 1 ? obstacles : [singleHost];
  return { survival: { survives: shown.length === 0, isReplicated, obstacles: shown } };
}

const singleHost: Obstacle = {
  code: 'single-host',
  message: 'The environment has only one host.',
  remedy: 'Add two more with `trellis invite`.',
};

function isSpread({ follows, count }: Service): boolean {
  return follows === undefined && count.perRole?.max !== 0;
}

function hasCopies({ driver, copies }: Storage): boolean {
  return driver === 'sync' || (driver === 'iscsi' && copies !== 1);
}

/** Lists the settings of the project and the environment that prevent a failover. */
function settingObstacles(
  context: OperationContext,
  storage: Storage,
  subject: LeaseSubject | undefined,
): Obstacle[] {
  const node = nodeOf(context);
  if (subject === undefined)
    return [
      {
        code: 'no-leases',
        message:
          'No host supported failover when the project was created, so it never leaves its host.',
        remedy:
          'Run the daemons as root outside containers; then remove the project with `trellis down` and apply it again.',
      },
    ];
  const obstacles: Obstacle[] = [];
  const { policy, hosts = [] } = subject.placement;
  if (policy === 'pinned' && hosts.length < 2)
    obstacles.push(pinnedObstacle(subject.services, hosts.join()));
  if (!hasCopies(storage))
    obstacles.push({
      code: 'no-copies',
      message: 'Its data is stored on one host only.',
      remedy: 'Remove `copies: 0` from `x-trellis`.',
    });
  const quorum = quorumOf(worldOf(node, context.leases));
  if (quorum.survives < 1)
    obstacles.push({
      code: 'no-quorum',
      message: 'A failover needs a quorum of hosts, and the loss of one host could leave none.',
      remedy: 'Keep at least three voting hosts online; `trellis env show` lists them.',
    });
  if (subject.settings.isFrozen || node.envView().isFrozen)
    obstacles.push({
      code: 'frozen',
      message: 'The project or the environment is frozen, so no host takes over.',
      remedy: 'Run `trellis lease unfreeze` or `trellis env set frozen off`.',
    });
  return obstacles;
}

function pinnedObstacle(services: readonly Service[], host: string): Obstacle {
  const declared = new Set(services.flatMap(({ pathScopes = {} }) => Object.keys(pathScopes)));
  const paths = requiredHostPaths(services).filter(
    (path) => isHostSpecific(path) && !declared.has(path),
  );
  const devices = [
    ...paths.filter((path) => path.startsWith('/dev/')),
    ...services.flatMap(({ gpus = '' }) => (gpus.startsWith('ids:') ? `GPU ${gpus.slice(4)}` : [])),
  ];
  const used = [...new Set([...devices, ...paths])];
  const declaration = paths.map((path) => `${path}: shared`).join(', ');
  return {
    code: 'pinned',
    message: `It is pinned to ${host}${used.length === 0 ? '' : `, because it uses ${listed(used)} there`}.`,
    remedy:
      devices.length > 0 || paths.length === 0
        ? 'Move the services that need that host into a project of their own.'
        : `To replicate the files, use volumes or paths inside the project directory. Otherwise add \`x-trellis: { paths: { ${declaration} } }\`: use \`shared\` if all hosts see the same files there, or \`local\` if each host keeps its own.`,
  };
}

function serviceObstacles(services: readonly Service[]): Obstacle[] {
  const addresses = services.flatMap(({ publish = {} }) =>
    Object.values(publish).filter(isHostAddress),
  );
  const unchecked = services.flatMap(({ runtime = 'runc', devices = [] }) => [
    ...(runtime === 'runc' ? [] : [`runtime ${runtime}`]),
    ...devices.filter((device) => !device.startsWith('/')),
  ]);
  const obstacles: Obstacle[] = [];
  if (addresses.length > 0)
    obstacles.push({
      code: 'host-address',
      message: `Its ports on ${listed([...new Set(addresses)])} are lost with the host that has that address.`,
      remedy: 'Publish them without an address.',
    });
  if (unchecked.length > 0)
    obstacles.push({
      code: 'unchecked',
      message: `Trellis cannot check which hosts have ${listed([...new Set(unchecked)])}.`,
      remedy: 'Try each host with `trellis project move`.',
    });
  return obstacles;
}

function tooFewHosts(what: string, hosts: readonly PlanHost[], check: HostCheck): Obstacle[] {
  const [able, other] = hosts.filter((host) => check(host) === null);
  if (other !== undefined) return [];
  const unchecked = hosts.filter((host) => check(host) === notChecked).map(({ name }) => name);
  if (unchecked.length + (able === undefined ? 0 : 1) > 1)
    return [
      {
        code: 'unchecked',
        message: `Trellis cannot check whether the paths and devices of ${what} exist on ${listed(unchecked, namedMax)}.`,
        remedy: 'Try each host with `trellis project move`.',
      },
    ];
  const reasons = hosts.flatMap((host) => (host === able ? [] : `${host.name} ${check(host)}`));
  return [
    {
      code: 'no-other-host',
      message: `${able === undefined ? 'No host' : `Only ${able.name}`} can run ${what}: ${firstOf(reasons, namedMax)}.`,
      remedy: 'Make at least two hosts able to run it.',
    },
  ];
}

/** Asks the hosts for the paths, devices and GPUs that the services need. */
async function deviceCheck(
  context: OperationContext,
  online: readonly HostView[],
  all: readonly Service[],
): Promise<(services: readonly Service[], host: PlanHost) => string | null> {
  const needsGpu = (services: readonly Service[]): boolean =>
    services.some(({ gpus }) => gpus !== undefined);
  const needed = [...(needsGpu(all) ? gpuDevices : []), ...requiredHostPaths(all)];
  const asked = needed.slice(0, partsMax);
  const lacking = asked.length === 0 ? null : await lackingParts(context, online, asked);
  return (services, host) => {
    const paths = requiredHostPaths(services);
    if (paths.length === 0 && !needsGpu(services)) return null;
    const missing = lacking?.get(host.name);
    if (missing === undefined || paths.some((path) => !asked.includes(path))) return notChecked;
    if (needsGpu(services) && lacksGpu(missing)) return 'has no GPU';
    const path = paths.find((one) => missing.includes(one));
    return path === undefined ? null : `has no ${path}`;
  };
}

/** Finds the hosts that cannot take over the storage although the planner considers them eligible. */
async function storageCheck(
  context: OperationContext,
  online: readonly HostView[],
  storage: Storage,
): Promise<HostCheck> {
  const node = nodeOf(context);
  const reasons = new Map<string, string>();
  for (const { id } of online)
    if (node.envView().hosts.get(id)?.isFrozen === true) reasons.set(id, 'is frozen');
  for (const { host, fact } of worldOf(node, context.leases).facts)
    if (fact.gateFault !== null)
      reasons.set(host.id, `does not support failover (${fact.gateFault})`);
  for (const { host } of spaceShortages(node, storage))
    reasons.set(host, 'lacks the disk space for a replica');
  if (storage.dataDisk === 'required')
    await Promise.all(
      online.map(async (host) => {
        const found = await inspectPathOn(context, host, storage.path);
        if (found === null || found.diskProblem !== undefined)
          reasons.set(host.id, 'has no data disk');
      }),
    );
  return ({ id }) => reasons.get(id) ?? null;
}
