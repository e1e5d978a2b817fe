/**
 * Converts placements into the desired state that one host's plugins receive: the instances in start order and, for
 * every service in the environment, its port numbers and where it currently runs. All functions in this module are
 * pure.
 *
 * Services come from the inputs of the committed plan, so uncommitted configuration changes have no effect.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel, knownLevel, snapshotsLevel } from '../../../crdt/levels.ts';
import type { Service, Storage, ImageEntry } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { renderTemplate, renderSecrets, type TemplateRef } from '../../../crdt/file/templates.ts';
import { virtualAddressOf } from '../../../crdt/addresses/virtual-address.ts';
import type { LeaseName } from '../../lease/model.ts';
import { Goals } from '../rollout/rollout-goals.ts';
import { containerHash, workHash } from './container-hash.ts';
import { containerFiles, hostFiles, immutableFileSettings } from '../files/render-files.ts';
import { holderOf } from '../leases/holders.ts';
import {
  gateOf,
  leaseNameOf,
  leaseNameOfService,
  leaseSubjects,
  storageOf,
  leaseSubjectOf,
} from '../leases/leases.ts';
import { renderDuringRollout } from './render-rollout.ts';
import type { LiveInstance, RenderInput } from './render-input.ts';
import { namesInNetworks } from './network-names.ts';
import { renderRoutes, serviceHost } from './render-routes.ts';
import { startConditions } from './start-conditions.ts';
import {
  containerOf,
  engineRestart,
  isJob,
  jobTurnOf,
  hashedMounts,
  mountsOf,
  sharedOrder,
  startPolicyOf,
} from './render-settings.ts';
import type {
  DesiredInstance,
  DesiredStorage,
  DesiredView,
  ExclusiveInstance,
} from '../../../plugins/api.ts';
import { placeholderOf } from '../../../crdt/files/secrets.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isReplicaHost, mayHaveFiles } from '../../../crdt/replica-hosts.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

const numbersOf = memoized(({ numbers }: PlanInputs) => new Map(numbers));

export function renderView(given: RenderInput): DesiredView {
  // Exclude standby instances, which never receive traffic or supply a service's address.
  const input = { ...given, live: given.live.filter(activeOnly(given)) };
  const services = new Map(input.inputs.services.map((service) => [service.id as string, service]));
  const { level = knownLevel, leaving = [] } = input;
  const unsupported: string[] = [];
  const routes = renderRoutes(input, numbersOf(input.inputs));
  const namesOf = namesInNetworks(input.inputs.services, routes);
  const goals = new Goals(input.inputs, (bytes) => input.sha256(bytes));
  const conditionsOf = startConditions(input, goals);
  const instances = input.placements.flatMap((placement) => {
    const service = services.get(placement.service);
    if (service === undefined) return [];
    if ((service.needs ?? firstLevel) <= level) {
      const revision = goals.of(service.id)?.wanted.revision ?? '';
      const instance = { revision, ...renderPlaced(service, placement, input) };
      const coming = isServedElsewhere(placement, input) && { isComing: true as const };
      return { ...instance, ...namesOf(service), ...conditionsOf(service, instance), ...coming };
    }
    // The service requires a newer release. Keep its existing container, because one created here would be missing the
    // settings that this release does not support.
    unsupported.push(`${service.name}-${placement.slot}`);
    return [];
  });
  return {
    ...emptyView({ ...input, self: input.self.id, advertise: input.self.advertise }),
    hostName: input.self.name,
    instances: inStartOrder(instances),
    keep: [...input.keep, ...unsupported],
    ...(leaving.length > 0 && { leaving }),
    ...(input.storage.length === 0 ? {} : { storage: renderStorage(input) }),
    ...storageElsewhere(input),
    ...hostFiles(input),
    routes,
  };
}

/**
 * Whether another host runs a ready copy of this instance. Always false for exclusive services, which move only by
 * handing over their lease.
 */
function isServedElsewhere(
  { service, serviceName, slot }: Placement,
  { live, self, inputs }: RenderInput,
): boolean {
  const serves = (one: LiveInstance): boolean =>
    one.service === serviceName &&
    one.slot === slot &&
    one.host !== self.id &&
    one.isRunning &&
    one.isHealthy &&
    !one.isDead;
  return live.some(serves) && leaseNameOfService(service, inputs) === null;
}

/** Returns the desired state of a host that is no longer a member, with no instances and no routes. */
export function emptyView(
  host: Pick<DesiredView, 'clusterId' | 'env' | 'advertise'> & { readonly self: HostId },
): DesiredView {
  const { clusterId, env, self, advertise } = host;
  return {
    clusterId,
    cluster8: clusterId.slice(0, 8),
    hostId: self,
    hostName: 'removed',
    env,
    advertise,
    virtualAddress: virtualAddressOf(clusterId),
    instances: [],
    keep: [],
    routes: [],
  };
}

/**
 * Returns the host on which a lease's services may run. That is this host only while its guard process confirms that it
 * holds the lease, whatever status it published earlier.
 */
function placeOf(lease: LeaseName, { self, held, holders }: RenderInput): HostId | null {
  const holder = holderOf(lease, { self: self.id, held, holders });
  return holder === null || (holder.host === self.id && !holder.isOpenHere) ? null : holder.host;
}

function activeOnly(input: RenderInput): (instance: LiveInstance) => boolean {
  const holders = new Map<string, HostId | null>();
  for (const { services, lease } of leaseSubjects(input.inputs).values())
    for (const { name } of services) holders.set(name, placeOf(lease, input));
  return ({ service, host }) => !holders.has(service) || holders.get(service) === host;
}

function storageElsewhere({ inputs, self }: RenderInput): Pick<DesiredView, 'storageElsewhere'> {
  const { roles = [] } = inputs.hosts.find(({ id }) => id === self.id) ?? {};
  const ids = (inputs.storage ?? []).flatMap(({ id, role }) =>
    roles.includes(role) && !mayHaveFiles(inputs, id, self.id) ? id : [],
  );
  return ids.length === 0 ? {} : { storageElsewhere: ids };
}

function renderStorage(input: RenderInput): readonly DesiredStorage[] {
  return input.storage
    .toSorted((a, b) => compareText(a.name, b.name))
    .map(({ id, name, driver, path, isExclusive, role, begin, dataDisk, ...more }) => {
      const hosts = input.inputs.hosts
        .filter((host) => host.roles.includes(role) && isReplicaHost(input.inputs, id, host.id))
        .map((host) => host.id)
        .toSorted(compareText);
      const lease = isExclusive ? leaseNameOf(input.env, { kind: 'storage', id }) : null;
      const reported = lease === null ? undefined : input.holders.get(lease);
      const holder = lease === null ? null : placeOf(lease, input);
      // A host that only looks for the files of a new storage copies nothing.
      const isFollowing =
        holder !== input.self.id && isReplicaHost(input.inputs, id, input.self.id);
      const reach = holder !== null && isFollowing ? input.reach(holder) : null;
      const active =
        reach === null || reported === undefined || reported.host !== holder
          ? null
          : { host: reported.host, ...reach, epoch: reported.epoch };
      const epoch = lease === null ? null : (input.held.get(lease) ?? null);
      const optional = { ...(begin && { begin }), ...(dataDisk && { dataDisk }) };
      const replication = replicationOf(more, input);
      return { id, name, driver, path, lease, epoch, ...optional, hosts, active, ...replication };
    });
}

function replicationOf(
  { replication = 'snapshots', intervalMs, keepHourly, keepDaily }: Partial<Storage>,
  { envLevel = firstLevel }: RenderInput,
): Pick<DesiredStorage, 'replication' | 'intervalMs' | 'retention'> {
  if (envLevel < snapshotsLevel) return {};
  const retention = { hourly: keepHourly, daily: keepDaily };
  return { replication, retention, ...(intervalMs === undefined ? {} : { intervalMs }) };
}

/**
 * Returns the service's lease and the cgroup that is frozen when that lease is lost, or null if the service is not
 * exclusive.
 */
function renderLease(
  service: Service,
  input: RenderInput,
): Omit<ExclusiveInstance, 'epoch'> | null {
  const subject = leaseSubjectOf(service.id, input.inputs);
  if (subject === null) return null;
  const gate = gateOf(input.clusterId.slice(0, 8), subject.id, input.self.id);
  return { lease: subject.lease, gate, leaseDir: `${input.leaseRoot}/${gate}` };
}

/**
 * Returns the hash of the container that a host would create for a service with these inputs. Addresses of other
 * services are excluded because they depend on running instances, not on the plan.
 */
export function containerSpec(
  service: Service,
  inputs: PlanInputs,
  around: Pick<RenderInput, 'clusterId' | 'sha256'> & {
    readonly self: Omit<RenderInput['self'], 'advertise'>;
    readonly slot: Placement['slot'];
  },
): string {
  const { clusterId, self, slot, sha256 } = around;
  const placement = { service: service.id, serviceName: service.name, slot, host: self.id };
  return renderInstance(service, placement, {
    clusterId,
    env: inputs.env,
    self: { ...self, advertise: '' },
    placements: [],
    storage: [],
    keep: [],
    inputs,
    live: [],
    held: new Map(),
    holders: new Map(),
    heldBackBy: new Map(),
    leaseRoot: '',
    reach: () => null,
    sha256,
  }).spec;
}

function renderPlaced(service: Service, placement: Placement, input: RenderInput): DesiredInstance {
  const changing = input.changing?.(placement) ?? null;
  if (changing === null) return renderInstance(service, placement, input);
  return renderDuringRollout(changing, (described) =>
    renderInstance(described.service, placement, input, described.image),
  );
}

function renderInstance(
  service: Service,
  placement: Placement,
  input: RenderInput,
  image: ImageEntry | null = imageOf(service, input.inputs.images) ?? null,
): DesiredInstance {
  const instance = `${service.name}-${placement.slot}`;
  const resolve = (ref: TemplateRef): string => resolveRef(ref, service, input);
  const lease = renderLease(service, input);
  const isVolatile = service.given?.secrets?.some((secret) => secret.isVolatile) === true;
  const shape = {
    service: service.name,
    serviceId: service.id,
    slot: placement.slot,
    instance,
    containerName: `trellis-${input.clusterId.slice(0, 8)}-${instance}`,
    image: service.image,
    clusterImage: image === null ? null : { manifest: image.manifest, imageId: image.imageId },
    command: service.command.map((argument) => renderTemplate(argument, resolve)),
    env: Object.fromEntries(
      Object.entries(service.env)
        .toSorted(([a], [b]) => compareText(a, b))
        .map(([name, value]) => [name, renderTemplate(value, resolve)]),
    ),
    ports: service.ports.toSorted((a, b) => compareText(a.name, b.name)),
    resources: limitsOf(service),
    ...healthOf(service),
    ...(isVolatile && { hasVolatileSecrets: true as const }),
    dependsOn: [...service.dependsOn, ...sharedOrder(service)],
    stopGraceMs: service.stopGraceMs,
    restart: engineRestart(service, lease !== null),
    ...mountsOf(service, storageOf(service, input.inputs)),
    ...containerOf(service),
  };
  // The hash covers only settings that a running container cannot change. The rest, such as the enabled state and start
  // order, are applied without recreating it.
  const {
    dependsOn: _order,
    stopGraceMs: _grace,
    ...shaping
  } = { ...shape, ...hashedMounts(shape) };
  const sha256 = (bytes: Uint8Array): Uint8Array => input.sha256(bytes);
  const turn = jobTurnOf(service, input.jobTurns);
  const ofRun = turn.run === undefined ? {} : { number: turn.run.number };
  const given = containerFiles(service, input);
  const { dependencyRevisions } = service;
  const after = dependencyRevisions === undefined ? {} : { dependencyRevisions };
  const made = { ...shaping, ...ofRun, ...after, ...immutableFileSettings(given.files) };
  const spec = containerHash(made, lease, service, sha256);
  // Port publishing is configured outside the container, so it does not affect the hash.
  const applied = {
    isEnabled: service.isEnabled,
    ...(service.publish === undefined ? {} : { publish: service.publish }),
    ...given,
    ...(service.given?.secrets !== undefined && { secrets: service.given.secrets }),
    ...startPolicyOf(service),
    ...turn,
    ...(isJob(service) && turn.run === undefined
      ? jobOf(instance, workHash({ ...shaping, ...after }, service, sha256), input)
      : {}),
    spec,
  };
  return { ...shape, ...exclusiveOf(service, lease, input), ...applied };
}

/**
 * An exclusive instance has the same desired state whether or not this host holds the lease. Whether it runs is
 * controlled by freezing and thawing its cgroup, which takes effect sooner than a change of desired state.
 */
function exclusiveOf(
  { id }: Service,
  lease: Omit<ExclusiveInstance, 'epoch'> | null,
  input: RenderInput,
): Pick<DesiredInstance, 'exclusive'> {
  if (lease === null) return {};
  const heldBackBy = input.heldBackBy.get(id);
  const epoch = input.held.get(lease.lease) ?? null;
  const holder = placeOf(lease.lease, input);
  const elsewhere = holder !== null &&
    holder !== input.self.id && { isHeldElsewhere: true as const };
  return {
    exclusive: { ...lease, epoch, ...(heldBackBy !== undefined && { heldBackBy }), ...elsewhere },
  };
}

function jobOf(
  instance: string,
  work: string,
  { ended }: RenderInput,
): Pick<DesiredInstance, 'work' | 'endedElsewhere'> {
  const past = ended?.get(instance)?.find((job) => job.work === work);
  return { work, ...(past === undefined ? {} : { endedElsewhere: past.end }) };
}

function resolveRef(ref: TemplateRef, service: Service, input: RenderInput): string {
  switch (ref.kind) {
    case 'service-host':
      return serviceHost(ref.service, input.env);
    case 'service-port':
      return String(numbersOf(input.inputs).get(`${ref.service}/${ref.port}`) ?? '');
    case 'service-address':
      return addressOf(ref.service, service, input);
    case 'host-name':
      return input.self.name;
    case 'host-meta':
      return input.self.meta[ref.key] ?? '';
    case 'value':
      return (
        service.given?.values.find(([name]) => name === ref.name)?.[1] ??
        placeholderIn(service, ref.name, { asValue: true })
      );
    case 'braces':
      return '{{';
    case 'secret':
      return placeholderIn(service, ref.name);
  }
}

function placeholderIn({ given }: Service, name: string, { asValue = false } = {}): string {
  const secret = given?.secrets?.find((one) => one.name === name && (!asValue || one.isConfig));
  return secret === undefined ? '' : placeholderOf(secret);
}

function healthOf(service: Service): Pick<DesiredInstance, 'health'> {
  const { health, given } = service;
  if (health === undefined) return {};
  if (health.command === undefined || given?.secrets === undefined) return { health };
  const resolve = (name: string): string => placeholderIn(service, name);
  return {
    health: { ...health, command: health.command.map((word) => renderSecrets(word, resolve)) },
  };
}

/**
 * Resolves `{{services.NAME.address}}`. This is normally the service's DNS name, but if it is a dependency with
 * `onChange: restart`, it is the host address of its first healthy instance.
 */
function addressOf(target: string, consumer: Service, input: RenderInput): string {
  const isFollowing = consumer.dependsOn.some(
    (dependency) => dependency.service === target && dependency.onChange === 'restart',
  );
  if (!isFollowing) return serviceHost(target, input.env);
  const live = input.live.filter(
    (instance) => instance.service === target && instance.isHealthy && !instance.isDead,
  );
  const [first] = live.toSorted((a, b) => compareText(a.slot, b.slot));
  return first?.hostAddress ?? serviceHost(target, input.env);
}

/** Sorts instances so that dependencies start first. A dependency cycle is broken at its alphabetically first member. */
function inStartOrder(instances: readonly DesiredInstance[]): readonly DesiredInstance[] {
  const sorted = instances.toSorted((a, b) => compareText(a.instance, b.instance));
  const byService = Map.groupBy(sorted, ({ service }) => service);
  const out: DesiredInstance[] = [];
  const done = new Set<string>();
  const visit = (service: string): void => {
    if (done.has(service)) return;
    done.add(service);
    const own = byService.get(service) ?? [];
    for (const dependency of own[0]?.dependsOn ?? []) visit(dependency.service);
    out.push(...own);
  };
  for (const service of byService.keys()) visit(service);
  return out;
}

/** A disk reservation does not affect the container, so changing it must not recreate it. */
function limitsOf({ resources: { diskBytes: _disk, ...limits } }: Service): Service['resources'] {
  return limits;
}
