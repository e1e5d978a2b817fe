/** Defines the `placement` field of services and storage, which selects preferred hosts. */
import { label, listOf, scalarText, reportInvalid } from '../file/field-reader.ts';
import type { FieldReader } from '../file/field-reader.ts';
import { join, type FileErrors, type FileNode } from '../file/file-tree.ts';
import { type PlacementPolicy, type Service, policies } from '../objects.ts';
import type { Form, PartsOf } from './field.ts';
import { oneOf, isText, isTexts, oneLeaf, textMap } from './forms.ts';
import { group } from './group.ts';

export type Placement = Service['placement'];
export type PlacementSpec = Partial<Placement>;

const preferredHostsMax = 64;

/** The placement policies that require the `hosts` field, and those that require the `key` field. */
const policiesWithHosts: readonly PlacementPolicy[] = ['order', 'pinned'];
const policiesWithKey: readonly PlacementPolicy[] = ['score', 'location'];

export const placementDefault: Placement = Object.freeze({ policy: 'spread', where: {} });

const parts: PartsOf<Placement> = {
  policy: {
    about:
      'Which eligible hosts are preferred. `spread`: distribute evenly; `pack`: the fullest host. The other policies are for exclusive services. `load`: the least loaded host; `order`: the hosts in `hosts`, then all others; `pinned`: only the hosts in `hosts`; `score`: the host with the highest number in metadata `key`; `sticky`: the previous host; `location`: hosts with the same metadata `key` as the previous host.',
    example: 'pack',
    form: { ...oneOf(policies), read: readPolicy },
    default: placementDefault.policy,
    refersTo: 'none',
    privilege: 'none',
  },
  where: {
    about: 'Metadata that a host must have to run the service.',
    example: '{ dc: east }',
    form: textMap(readWhere),
    default: placementDefault.where,
    refersTo: 'none',
    privilege: 'none',
  },
  prefer: {
    about:
      'Metadata of the hosts that get new instances first. Other hosts are used when these are full or offline. Not for exclusive services or storage, which have the `score` policy.',
    example: '{ disk: ssd }',
    form: textMap(readWhere),
    level: 7,
    refersTo: 'none',
    privilege: 'none',
  },
  hosts: {
    about: 'Host names in order of preference, for the `order` and `pinned` policies.',
    example: '[h1, h2]',
    form: oneLeaf<readonly string[]>({
      type: `a list of at most ${preferredHostsMax} host names`,
      schema: {
        type: 'array',
        items: { type: 'string' },
        minItems: 1,
        maxItems: preferredHostsMax,
        uniqueItems: true,
      },
      read: readHosts,
      isGood: isTexts,
    }),
    refersTo: 'none',
    privilege: 'none',
  },
  key: {
    about: 'The host metadata key that the `score` and `location` policies compare.',
    example: 'dc',
    form: oneLeaf<string>({
      type: 'a host metadata key',
      schema: { type: 'string', minLength: 1 },
      read: (node, path, errors) => {
        const text = scalarText(node, path, errors);
        if (text !== '') return text;
        return reportInvalid(node, path, errors, 'must be a host metadata key');
      },
      isGood: isText,
    }),
    refersTo: 'none',
    privilege: 'none',
  },
};

export const placementForm: Form<Placement, PlacementSpec> = group<Placement, PlacementSpec>(
  parts,
  {
    storedLast: ['where'],
    check: checkPolicy,
    // Drop `hosts` and `key` if the placement policy does not use them. Concurrent configuration changes can leave them
    // behind.
    settle: ({ policy, where, prefer = {}, hosts, key }) => ({
      policy,
      where,
      ...(Object.keys(prefer).length > 0 && { prefer }),
      ...(hosts !== undefined && policiesWithHosts.includes(policy) ? { hosts } : {}),
      ...(key !== undefined && policiesWithKey.includes(policy) ? { key } : {}),
    }),
  },
);

/**
 * Whether a placement sets any host preference. `where` does not count, because it filters hosts instead of ranking
 * them.
 */
export function hasHostPreference({ policy, hosts, key }: Placement): boolean {
  return policy !== placementDefault.policy || hosts !== undefined || key !== undefined;
}

export function isPinnedAway(
  { policy, hosts = [] }: Pick<Placement, 'policy' | 'hosts'>,
  host: string,
): boolean {
  return policy === 'pinned' && !hosts.includes(host);
}

function checkPolicy({ policy }: PlacementSpec, file: FieldReader): void {
  // Skip these checks if the placement policy is invalid, which has already been reported.
  if (policy === undefined && file.fields.has('policy')) return;
  checkFits('hosts', policiesWithHosts, policy, file);
  checkFits('key', policiesWithKey, policy, file);
}

/** Checks that a field is set for the policies that require it, and not for any other. */
function checkFits(
  field: 'hosts' | 'key',
  users: readonly PlacementPolicy[],
  policy: PlacementPolicy | undefined,
  { fields, path, errors }: FieldReader,
): void {
  const isUser = policy !== undefined && users.includes(policy);
  const at = fields.get(field)?.at ?? fields.get('policy')?.at;
  if (at === undefined || isUser === fields.has(field)) return;
  const words = isUser
    ? `${path}: policy ${policy} requires \`${field}\``
    : `${path}.${field} only applies to policy ${users.join(' or ')}`;
  errors.add(at, join(path, field), words);
}

function readPolicy(node: FileNode, path: string, errors: FileErrors): PlacementPolicy | undefined {
  const text = scalarText(node, path, errors);
  const policy = policies.find((one) => one === text);
  if (policy !== undefined || text === undefined) return policy;
  const there = policies.join(', ');
  errors.notSupported(
    node,
    path,
    `placement.policy ${JSON.stringify(text)} (valid policies: ${there})`,
  );
  return undefined;
}

export function readWhere(
  node: FileNode,
  path: string,
  errors: FileErrors,
): Record<string, string> | undefined {
  if (node.kind !== 'map')
    return reportInvalid(
      node,
      path,
      errors,
      'must be a map of host metadata, such as { dc: east }',
    );
  const pairs: [string, string][] = [];
  for (const entry of node.entries) {
    const text = scalarText(entry.value, join(path, entry.key), errors);
    if (text !== undefined) pairs.push([entry.key, text]);
  }
  return Object.fromEntries(pairs);
}

function readHosts(node: FileNode, path: string, errors: FileErrors): string[] | undefined {
  const list = listOf(node, path, errors, preferredHostsMax);
  if (list === undefined) return undefined;
  if (list.items.length === 0)
    return reportInvalid(node, path, errors, 'must list at least one host');
  const names = list.items.flatMap((item, i) => label(item, `${path}[${i}]`, errors) ?? []);
  const twice = names.find((name, i) => names.indexOf(name) !== i);
  return twice === undefined ? names : reportInvalid(node, path, errors, `lists ${twice} twice`);
}
