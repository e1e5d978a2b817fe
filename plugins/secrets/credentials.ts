/** The secrets that Trellis itself uses: credentials for image registries, the DNS hook, repositories and channels. */
import { isRegistrySecret, parseRegistryLogin } from '../../crdt/containers/registries.ts';
import { registrySecretNames } from '../../crdt/containers/registries.ts';
import type { Secret } from '../../crdt/files/secrets.ts';
import type { HostId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import {
  repositoriesUsing,
  repositorySecretError,
  repositorySecretsOf,
} from '../backups/service.ts';
import {
  dnsBalancers,
  dnsSecretSettings,
  orderingBalancers,
  parseHookVariables,
  recordsSecretOf,
} from '../sites/service.ts';
import { usersBySecret } from './users.ts';
import { isText } from './vault/entry.ts';
import { firstOf } from '../../crdt/listed.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { channelSecretError, channelSecretsOf, channelsUsing } from '../notifications/service.ts';
import { secretOf } from '../notifications/schema.ts';
import { isContainer } from '../../crdt/containers/host-services.ts';
import { automationSecretsOf } from '../tokens/service.ts';
import { previousVersionsOf } from '../../daemon/plan/rollout/rollout-records.ts';
import { rolesOfHost } from '../../daemon/plan/files/host-secrets.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { imageOf } from '../../crdt/stored-images.ts';

/** Lists the images that hosts pull themselves because the cluster does not store them, also for a rollback. */
const pulledImages = memoized(
  ({ services, images = [], changes = [] }: PlanInputs): { image: string; role: string }[] => {
    const roles = new Map(services.map(({ id, role }) => [id, role]));
    const previous = changes
      .flatMap(previousVersionsOf)
      .flatMap(({ former: { id, image, role }, formerImage }) =>
        formerImage === null ? { image, role: roles.get(id) ?? role } : [],
      );
    return [...services.filter((one) => imageOf(one, images) === undefined), ...previous].filter(
      isContainer,
    );
  },
);

/** Returns the secret for an image's registry. One that has no value yet does not replace `docker login`. */
export function registrySecretOf({ secrets }: EnvView, image: string): Secret | undefined {
  return registrySecretNames(image)
    .map((name) => secrets.get(name))
    .find((secret) => secret?.version !== undefined);
}

/** Lists the credentials that a host needs. Like settings, their new values do not wait for a plan. */
export function credentialsOfHost(
  view: EnvView,
  inputs: PlanInputs,
  host: HostId,
): readonly Secret[] {
  if (view.secrets.size === 0) return [];
  const roles = rolesOfHost(inputs, host);
  const ofRegistries = pulledImages(inputs).flatMap(({ image, role }) =>
    roles.includes(role) ? (registrySecretOf(view, image) ?? []) : [],
  );
  const dns = view.secrets.get(view.siteSettings?.acmeDnsSecret ?? '');
  const ofHook = dns !== undefined && orderingBalancers(inputs).has(host) ? [dns] : [];
  const ofRecords = recordsSecretOf(view.siteSettings);
  const named = [
    ...(ofRecords !== undefined && dnsBalancers(inputs).has(host) ? [ofRecords] : []),
    ...repositorySecretsOf(inputs, host),
    ...channelSecretsOf(inputs, host),
    ...automationSecretsOf(view, inputs, host),
  ];
  const others = named.flatMap((one) => view.secrets.get(one) ?? []);
  return [...new Set([...ofRegistries, ...ofHook, ...others])];
}

/** Returns the users of each credential, such as 'image NAME', 'repository NAME' or 'setting acme.dnsSecret'. */
export function credentialUsers(
  view: EnvView,
  inputs: PlanInputs,
): ReadonlyMap<string, readonly string[]> {
  const users = new Map<string, string[]>();
  const add = (secret: string | undefined, user: string): void => {
    if (secret !== undefined) users.set(secret, [...(users.get(secret) ?? []), user]);
  };
  for (const image of new Set(pulledImages(inputs).map((one) => one.image)))
    add(registrySecretOf(view, image)?.name, `image ${image}`);
  for (const { key, secret } of dnsSecretSettings(view.siteSettings)) add(secret, `setting ${key}`);
  for (const { name, passwordSecret, credentialsSecret } of view.repositories.values())
    for (const secret of [passwordSecret, credentialsSecret]) add(secret, `repository ${name}`);
  for (const channel of view.channels.values()) add(secretOf(channel), `channel ${channel.name}`);
  for (const { name, provider } of view.roles.values()) add(provider?.secret, `role ${name}`);
  return users;
}

/** Throws CONFLICT if Trellis uses one of the secrets. `isForced` overrides this for registries, whose images may be public. */
export function refuseCredentialsInUse(
  node: NodeApi,
  names: readonly string[],
  isForced: boolean,
): void {
  const view = node.envView();
  for (const secret of names) {
    const role = [...view.roles.values()].find(({ provider }) => provider?.secret === secret);
    if (role !== undefined)
      refuse(`secret ${secret} is used by role ${role.name}`, "remove the role's `provider` first");
    const [repository] = repositoriesUsing(view.repositories.values(), secret);
    const [kind, user] = repository
      ? ['repository', repository]
      : ['channel', channelsUsing(view, secret)[0]];
    if (user !== undefined)
      refuse(
        `secret ${secret} is used by ${kind} ${user.name}`,
        `run \`trellis ${kind} rm ${user.name}\` first`,
      );
  }
  const settingOf = (name: string): string | undefined =>
    dnsSecretSettings(view.siteSettings).find(({ secret }) => secret === name)?.key;
  const users = credentialUsers(view, node.planInputs());
  const name = names.find((one) => users.has(one) && (!isForced || settingOf(one) !== undefined));
  if (name === undefined) return;
  refuse(
    `secret ${name} is used by ${firstOf(users.get(name) ?? [])}`,
    settingOf(name) === undefined
      ? 'add --force if the hosts can pull without it'
      : `run \`trellis env set ${settingOf(name)} off\` first`,
  );
}

/** Returns why a value is unsuitable for what Trellis uses the secret for, or null. It never quotes the value. */
export function credentialError(
  view: EnvView,
  inputs: () => PlanInputs,
  { name, value }: { readonly name: string; readonly value: Uint8Array },
): string | null {
  const text = isText(value) ? Buffer.from(value).toString() : '';
  const setting = dnsSecretSettings(view.siteSettings).find(({ secret }) => secret === name);
  if (setting !== undefined) {
    const parsed = parseHookVariables(text);
    if ('fault' in parsed) return `secret ${name} is used by ${setting.key}, but ${parsed.fault}`;
  }
  for (const repository of repositoriesUsing(view.repositories.values(), name)) {
    const reason = repositorySecretError(repository, name, Buffer.from(value).toString());
    if (reason !== null) return reason;
  }
  const ofChannel = channelSecretError(view, name, text);
  if (ofChannel !== null) return ofChannel;
  if (!isRegistrySecret(name) || parseRegistryLogin(text) !== null) return null;
  // A Compose project that is named `registry` has such names too.
  if (usersBySecret(inputs()).has(name)) return null;
  return `secret ${name} holds the credentials for a registry, so its value must be USER:PASSWORD`;
}
