/**
 * Warns about settings that are accepted although no reader uses them. Settings that `docker compose up -d` ignores too,
 * such as `develop` or the `name` of a port, get no warning.
 */
import { join, type FileNode, type MapEntry } from '../file/file-tree.ts';
import { entriesOf, itemsOf } from './nodes.ts';
import { isEmptyValue } from './top.ts';
import { warnAt, type ComposeWarning } from './warnings.ts';

/** The paths of ignored settings. `*` stands for every key of a map, and a list stands for each of its items. */
const ignored = {
  service: [
    'annotations',
    'deploy.placement.preferences',
    'deploy.resources.reservations.devices.options',
    'deploy.restart_policy.delay',
    'deploy.restart_policy.window',
    'gpus.options',
    'networks.*.driver_opts',
    'networks.*.gw_priority',
    'networks.*.interface_name',
    'networks.*.priority',
    'volumes.bind.recursive',
  ],
  network: ['enable_ipv6', 'ipam.options', 'labels'],
  volume: ['labels'],
} as const;

export function warnOfIgnored(
  warnings: ComposeWarning[],
  kind: keyof typeof ignored,
  node: FileNode,
  path: string,
): void {
  for (const setting of ignored[kind])
    for (const { key, at, value } of entriesAt(node, setting.split('.'), path))
      if (!isEmptyValue(value)) warnAt(warnings, at, key, `${key} is ignored`);
}

/** Finds the entries at a path of keys. The `key` of each result is its whole path. */
export function entriesAt(
  node: FileNode,
  [key, ...rest]: readonly string[],
  path: string,
): MapEntry[] {
  return itemsOf(node)
    .flatMap((item) => entriesOf(item))
    .filter((entry) => key === '*' || entry.key === key)
    .flatMap((entry) =>
      rest.length === 0
        ? { ...entry, key: join(path, entry.key) }
        : entriesAt(entry.value, rest, join(path, entry.key)),
    );
}
