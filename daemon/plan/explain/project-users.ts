/** Says what happens to a project's users when its services stop or its data is replaced. */
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { projectOf, projectsOf } from '../../../crdt/projects/project.ts';
import { formatUsers } from '../../../crdt/projects/user-names.ts';
import { referencesOfService } from '../../../crdt/projects/users.ts';

interface CutOffUsers {
  readonly warnings: readonly string[];
  /** The services of other projects that keep running without those that the plan stops or removes. */
  readonly services: ReadonlySet<string>;
}

export function cutOffUsers(inputs: PlanInputs, previous: PlanInputs | null): CutOffUsers {
  const enabled = new Set(inputs.services.flatMap((one) => (one.isEnabled ? one.name : [])));
  const planned = new Set(inputs.services.map(({ name }) => name));
  const ended = (previous?.services ?? []).filter(
    ({ name, isEnabled, run }) =>
      run === undefined && (isEnabled ? !enabled.has(name) : !planned.has(name)),
  );
  if (previous === null || ended.length === 0) return { warnings: [], services: new Set() };
  const found = [...Map.groupBy(ended, ({ source }) => source)].flatMap(([name, own]) => {
    const clients = new Set(
      previous.services.flatMap((one) =>
        enabled.has(one.name) && own.some((service) => mayUse(one, service)) ? one.name : [],
      ),
    );
    const users = projectOf(previous, name)
      .users.map((user) => ({ ...user, services: user.services.filter((one) => clients.has(one)) }))
      .filter(({ services }) => services.length > 0);
    return users.length === 0 ? [] : { users, ended: own.map((one) => one.name) };
  });
  return {
    warnings: found.map(
      ({ users, ended: names }) =>
        `${formatUsers(users)} will keep running, but can no longer reach ${listed(names)}`,
    ),
    services: new Set(found.flatMap(({ users }) => users.flatMap(({ services }) => services))),
  };
}

/** A service without networks may share the namespace of one that has them, so it counts as used. */
function mayUse(client: Service, { name, networks }: Service): boolean {
  return (
    networks === undefined ||
    Object.keys(networks).some((network) => Object.hasOwn(client.networks ?? {}, network)) ||
    referencesOfService(client).some(({ service }) => service === name)
  );
}

/** Stopped users count too, because their data may be in the project's database. */
export function replacedDataWarnings(view: EnvView, storage: Storage): readonly string[] {
  return [...projectsOf(view).values()]
    .filter(({ name, services, users }) => {
      const hasData = name === storage.name || services.some((one) => one.follows === storage.name);
      return hasData && users.length > 0;
    })
    .map(
      ({ name, users }) =>
        `${name} is used by ${formatUsers(users)}: any data that they keep in ${storage.name} is replaced too, and their own volumes stay as they are`,
    );
}
