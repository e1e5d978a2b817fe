/** Checks what roles demand of their hosts and of other roles, and that they are not named after environments. */
import { firstOf } from '../../../crdt/listed.ts';
import type { Role } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { ClusterError } from '../../base/errors.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/** Machines of one model report slightly different amounts of memory. */
const memoryTolerance = 0.05;

export function hasDemands(role: Role): boolean {
  return Boolean(role.isStrict ?? role.isIdentical ?? role.conflicts ?? role.requires);
}

/** Throws CONFLICT if the plan deploys something to a role whose demands are not met. Changes of hosts always pass. */
export function refuseUnmetRoles(inputs: PlanInputs, before: PlanInputs | undefined): void {
  for (const role of inputs.roles.filter(hasDemands)) {
    const unmet = unmetDemand(role, inputs);
    if (unmet !== null && isDeployedTo(role, inputs, before))
      throw new ClusterError('CONFLICT', unmet);
  }
}

/** Offline and drained hosts count, so that an outage never blocks a fix. */
function unmetDemand(
  { name, minHosts, isStrict, isIdentical, conflicts = [], requires = [] }: Role,
  inputs: PlanInputs,
): { readonly reason: string; readonly todo: string } | null {
  const hosts = inputs.hosts.filter(({ roles }) => roles.includes(name));
  if (isStrict === true && hosts.length < minHosts)
    return {
      reason: `role ${name} requires ${minHosts} hosts, but has ${hosts.length} in ${inputs.env}`,
      todo: `run \`trellis role add ${name} --host HOST\`, or remove \`strict\` from the role`,
    };
  const missing = requires.find((role) => !inputs.hosts.some(({ roles }) => roles.includes(role)));
  if (missing !== undefined)
    return {
      reason: `role ${name} requires role ${missing}, which no host in ${inputs.env} has`,
      todo: `run \`trellis role add ${missing} --host HOST\``,
    };
  for (const host of hosts) {
    const rival = conflicts.find((role) => role !== name && host.roles.includes(role));
    if (rival !== undefined)
      return {
        reason: `role ${name} conflicts with role ${rival}, but ${host.name} has both`,
        todo: `run \`trellis role rm ${rival} --host ${host.name}\``,
      };
  }
  // A host that has not reported its hardware has no CPUs in the plan.
  const [first, ...others] = isIdentical === true ? hosts.filter(({ cpu }) => cpu > 0) : [];
  const other = first && others.find((host) => !isSameHardware(first, host));
  if (first === undefined || other === undefined) return null;
  return {
    reason: `role ${name} requires identical hosts, but ${describe(first)} and ${describe(other)}`,
    todo: `run \`trellis role rm ${name} --host HOST\`, or remove \`identical\` from the role`,
  };
}

function isSameHardware(a: PlanHost, b: PlanHost): boolean {
  const architectures = new Set([a, b].flatMap(({ processors }) => processors?.[0] ?? []));
  const isSameMemory = Math.abs(a.memoryBytes - b.memoryBytes) <= memoryTolerance * a.memoryBytes;
  return a.cpu === b.cpu && isSameMemory && architectures.size < 2;
}

function describe({ name, cpu, memoryBytes, processors = [] }: PlanHost): string {
  return `${name} has ${[cpu, ...processors.slice(0, 1)].join(' ')} CPUs with ${(memoryBytes / 2 ** 30).toFixed(1)} GiB`;
}

function isDeployedTo(role: Role, inputs: PlanInputs, before: PlanInputs | undefined): boolean {
  const isSameRole = before?.roles.some((one) => isSameValue(one, role)) === true;
  const previous = new Map(before?.services.map((one) => [one.id, one]));
  return inputs.services
    .filter((one) => one.role === role.name && one.isEnabled)
    .some(
      (one) =>
        !isSameRole ||
        !isSameValue(one, previous.get(one.id)) ||
        imageOf(one, inputs.images)?.manifest !== imageOf(one, before?.images)?.manifest,
    );
}

/** Warns about new roles that have the name of an environment, or a name that usually is one. */
export function roleNameWarnings(
  inputs: PlanInputs,
  before: PlanInputs | null,
  environments: readonly string[],
): readonly string[] {
  const names = ['staging', 'production', ...environments.filter((env) => env !== 'default')];
  return inputs.roles
    .filter(({ name }) => names.includes(name) && !before?.roles.some((one) => one.name === name))
    .map(
      ({ name }) =>
        `role ${name} is named like an environment: name roles after their purpose, such as web, and separate hosts with \`trellis env create\``,
    );
}

/** Warns about new clashes between the paths of two roles on one host. Only that host refuses them, after the commit. */
export function pathClashWarnings(
  inputs: PlanInputs,
  before: PlanInputs | null,
): readonly string[] {
  const clashesIn = ({ hosts, storage = [], configFiles = [] }: PlanInputs): readonly string[] => [
    ...pathClashes('storage', storage, hosts),
    ...pathClashes('file', configFiles, hosts),
  ];
  const known = new Set(before && clashesIn(before));
  return clashesIn(inputs).filter((one) => !known.has(one));
}

function pathClashes(
  kind: string,
  objects: readonly { readonly name: string; readonly role?: string; readonly path?: string }[],
  hosts: readonly PlanHost[],
): readonly string[] {
  const byPath = Map.groupBy(objects, ({ path }) => path);
  return objects.flatMap(({ name, role = '', path = '' }) =>
    path
      .split('/')
      .flatMap((_, index, parts) => byPath.get(parts.slice(0, index + 1).join('/')) ?? [])
      .filter((outer) => outer.role !== role && (outer.path !== path || outer.name < name))
      .flatMap(({ role: other = '', ...outer }) => {
        const both = hosts.filter(({ roles }) => roles.includes(role) && roles.includes(other));
        return both.length === 0
          ? []
          : `${path} of ${kind} ${name} overlaps ${outer.path} of ${kind} ${outer.name} on ${firstOf(both.map((host) => host.name))}: change one of the paths, or put the roles ${role} and ${other} on different hosts`;
      }),
  );
}
