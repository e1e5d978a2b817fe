/** Derives the lists of instances and hosts for templates. They are in no service's spec, which only operators change. */
import { compareText } from '../../../crdt/codec.ts';
import { bodiesOf, hasMeta, type FileBody } from '../../../crdt/files/model.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Placement, PlanHost, PlanInputs, Planned } from '../../../crdt/plan.ts';
import { namesIn } from './liquid.ts';

declare module '../../../crdt/plan.ts' {
  interface PlanHost {
    /** The host's last known address. Omitted unless a template uses a list. */
    readonly address?: string;
  }
}

export interface ListSources {
  readonly inputs: PlanInputs;
  /** Omitted to test a template before there is a plan. A service is then on all hosts that it may use. */
  readonly planned?: readonly Placement[] | undefined;
  readonly members?: readonly HostView[];
}

/** Returns the lists that the files use, such as 'services.shop.instances' and 'roles.web.hosts'. */
export function listsIn(files: readonly FileBody[] = []): readonly string[] {
  const names = files.flatMap(bodiesOf).flatMap(({ template }) => {
    const found = template === undefined ? { names: [] } : namesIn(template);
    return 'fault' in found ? [] : found.names.map(({ parts }) => parts.slice(0, 3).join('.'));
  });
  return [...new Set(names)].filter((one) => /^(services\..+\.instances$|roles\.)/.test(one));
}

/** Returns an empty object if the file uses no list, so that its hash is unaffected. */
export function listsFor(file: FileBody, from: ListSources): { lists?: [string, object[]][] } {
  const names = listsIn([file]);
  return names.length === 0 ? {} : { lists: names.map((list) => [list, membersOf(list, from)]) };
}

function membersOf(list: string, { inputs, planned, members }: ListSources): object[] {
  const [group, name = ''] = list.split('.');
  const entry = (host: PlanHost | undefined, own = host?.name): object[] => {
    const address = members?.find(({ id }) => id === host?.id)?.address ?? host?.address;
    if (host === undefined || address === undefined) return [];
    const meta = Object.entries(host.meta).toSorted(([a], [b]) => compareText(a, b));
    return [{ name: own, host: host.name, address, meta: Object.fromEntries(meta) }];
  };
  const service = inputs.services.find((one) => group === 'services' && one.name === name);
  if (group === 'services' && planned !== undefined) {
    const hosts = new Map(inputs.hosts.map((host) => [host.id, host]));
    const own = planned.filter(({ serviceName }) => serviceName === name);
    return own.flatMap(({ host, slot }) => entry(hosts.get(host), `${name}-${slot}`));
  }
  const [role, where] = [service?.role ?? name, service?.placement.where ?? {}];
  const hosts = inputs.hosts.filter((one) => one.roles.includes(role) && hasMeta(one.meta, where));
  return hosts.toSorted((a, b) => compareText(a.name, b.name)).flatMap((host) => entry(host));
}

/** Records the hosts' addresses in a plan that uses lists, for daemons that have not heard from a host since they started. */
export function withHostAddresses(
  inputs: PlanInputs,
  members: readonly HostView[],
  before: Planned | null,
): PlanInputs {
  if (listsIn(inputs.configFiles).length === 0) return inputs;
  const known = [...members, ...(before?.inputs.hosts ?? [])];
  const hosts = inputs.hosts.map((host) => {
    const address = known.find((one) => one.id === host.id && one.address)?.address;
    return address ? { ...host, address } : host;
  });
  return { ...inputs, hosts };
}

export function hasSameLists(a: Planned, b: Planned): boolean {
  const of = ({ inputs, plan: { placements: planned } }: Planned): string =>
    JSON.stringify(listsIn(inputs.configFiles).map((one) => membersOf(one, { inputs, planned })));
  return of(a) === of(b);
}

/** Warns about lists that restart a service whenever they grow or shrink automatically, or that have no hosts. */
export function listWarnings({ services, roles, hosts, configFiles = [] }: PlanInputs): string[] {
  return configFiles.flatMap((file) =>
    listsIn([file]).flatMap((list) => {
      const [group, name = ''] = list.split('.');
      const of = (group === 'roles' ? roles : services).find((one) => one.name === name) ?? {};
      const users = services.filter(({ files }) => files?.some((one) => one.file === file.name));
      if (users.length > 0 && file.onChange === 'restart' && ('scale' in of || 'provider' in of))
        return users.map(
          (user) =>
            `${user.name} restarts whenever ${name} scales, because file ${file.name} uses ${list}: set \`onChange: reload\` on the file`,
        );
      const isEmpty = group === 'roles' && !hosts.some((host) => host.roles.includes(name));
      return isEmpty ? `file ${file.name} uses ${list}, but no host has the role ${name}` : [];
    }),
  );
}
