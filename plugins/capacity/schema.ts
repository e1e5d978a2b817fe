/** Validates `scale`, `provider` and `includes` against the rest of a file. The fields are in `crdt/kinds/`. */
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { FileErrors, type FileNode } from '../../crdt/file/file-tree.ts';
import { reporterFor } from '../../crdt/file/locate.ts';
import type { ServiceSpec } from '../../crdt/kinds/service.ts';
import type { RoleSpec } from '../../crdt/kinds/role.ts';

interface Sites {
  readonly service: string;
}

interface Existing {
  readonly roles?: ReadonlyMap<string, unknown>;
  readonly sites?: ReadonlyMap<string, Sites>;
  readonly secrets?: ReadonlyMap<string, unknown>;
}

/** The machine's name has 63 characters at most, and also contains the names of the cluster and the environment. */
const roleCharsMax = 30;

function scaleError(
  { scale, run, isExclusive, follows, count, resources }: ServiceSpec,
  hasSite: boolean,
): string | null {
  if (scale === undefined) return null;
  const { min = 1, max = min } = count?.perRole ?? {};
  if (run !== undefined) return 'cannot be used for a job';
  if (isExclusive === true) return 'cannot be used for an exclusive service';
  if (follows !== undefined) return 'cannot be used for a service with storage';
  if (count?.perRole?.max === undefined)
    return 'needs a range, such as `count: { perRole: { min: 2, max: 8 } }`';
  if (min === 0 && max > 0) return 'needs a `min` of at least 1';
  if (scale.cpu === undefined && scale.requests === undefined) return 'needs `cpu` or `requests`';
  if (scale.cpu !== undefined && resources?.cpu === undefined)
    return '`cpu` is relative to `resources.cpu`, which is not set';
  return scale.requests !== undefined && !hasSite
    ? '`requests` are counted at a site, but the service has none'
    : null;
}

function providerError(
  { name, provider, address }: RoleSpec,
  existing: Existing | undefined,
): string | null {
  if (provider === undefined) return null;
  const { region, secret } = provider;
  if (address !== undefined) return 'cannot be combined with a floating `address`';
  if (name.length > roleCharsMax) return `needs a role name of at most ${roleCharsMax} characters`;
  if (['hetzner', 'digitalocean'].includes(provider.name) && !(region && secret))
    return `${provider.name} needs \`region\` and \`secret\``;
  return secret !== undefined && existing?.secrets?.has(secret) === false
    ? 'there is no such secret; store the API token with `trellis secret put NAME`, and set `secret` to that name'
    : null;
}

function checkFile(
  file: {
    readonly services: readonly ServiceSpec[];
    readonly roles: readonly RoleSpec[];
    readonly sites?: readonly Sites[];
  },
  tree: FileNode,
  errors: FileErrors,
  existing?: Existing,
): void {
  const { services, roles, sites = [] } = file;
  const report = reporterFor(tree, errors);
  const served = new Set(
    [...sites, ...(existing?.sites?.values() ?? [])].map(({ service }) => service),
  );
  for (const service of services) {
    const error = scaleError(service, existing === undefined || served.has(service.name));
    if (error !== null) report(['services', service.name, 'scale'], error);
  }
  const all = new Map([
    ...(existing?.roles ?? []),
    ...roles.map((one) => [one.name, one] as const),
  ]) as ReadonlyMap<string, RoleSpec>;
  const included = new Set([...all.values()].flatMap(({ includes = [] }) => includes));
  for (const role of roles) {
    const { name, includes } = role;
    const error = providerError(role, existing);
    if (error !== null) report(['roles', name, 'provider'], error);
    const unknown = existing && includes?.find((one) => !all.has(one) && one !== 'lb');
    if (unknown !== undefined) report(['roles', name, 'includes'], `there is no role ${unknown}`);
    if (includes?.some((one) => included.has(name) || all.get(one)?.includes))
      report(['roles', name, 'includes'], 'groups cannot be nested; list the roles themselves');
  }
}

export default defineSchema({ checkFile });
