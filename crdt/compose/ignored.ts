/**
 * Warns about settings that are accepted although no reader uses them. Settings that `docker compose up -d` ignores too,
 * such as `develop` or the `name` of a port, get no warning.
 */
import { join, type FileNode, type MapEntry } from '../file/file-tree.ts';
import { itemsOf, nodeAt, scalarText, textIn, textsOf } from './nodes.ts';
import type { ServiceReading } from './reading.ts';
import { isEmptyValue } from './top.ts';
import { warnAt, type ComposeWarning } from './warnings.ts';

/** The paths of ignored settings. `*` stands for every key of a map, and a list stands for each of its items. */
const ignored = {
  service: [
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
function entriesAt(node: FileNode, [key, ...rest]: readonly string[], path: string): MapEntry[] {
  return itemsOf(node)
    .flatMap((item) => (item.kind === 'map' ? item.entries : []))
    .filter((entry) => key === '*' || entry.key === key)
    .flatMap((entry) =>
      rest.length === 0
        ? { ...entry, key: join(path, entry.key) }
        : entriesAt(entry.value, rest, join(path, entry.key)),
    );
}

/** Call this after the service's mounts have been read. */
export function warnOfIgnoredInService(service: ServiceReading): void {
  const { entry, fields, path, project } = service;
  const whole = { ...entry.at, kind: 'map', entries: [...fields.values()] } as const;
  warnOfIgnored(project.warnings, 'service', whole, path);
  const driver = textIn(service.node('logging'), 'driver') ?? 'json-file';
  for (const { key, at } of entriesAt(whole, ['logging', 'options', '*'], ''))
    if (['json-file', 'local'].includes(driver) && !/\.max-(size|file)$/.test(key))
      service.warn(at, key, 'is ignored');
  warnOfGpuSettings(service, 'gpus', service.node('gpus'));
  const reserved = ['resources', 'reservations', 'devices'];
  warnOfGpuSettings(service, ['deploy', ...reserved].join('.'), service.deploy(...reserved));
  warnOfRelabeling(service);
}

function warnOfGpuSettings(service: ServiceReading, field: string, node?: FileNode): void {
  for (const request of itemsOf(node)) {
    const asked = [
      ...textsOf(nodeAt(request, 'driver')),
      ...textsOf(nodeAt(request, 'capabilities')),
    ];
    const unused = asked.filter((word) => !['gpu', 'nvidia', 'compute', 'utility'].includes(word));
    if (unused.length > 0)
      service.warn(
        request,
        field,
        `requests a GPU with the default driver and capabilities: ignoring ${unused.join(', ')}`,
      );
  }
}

/** Trellis sets SELinux labels on the project's own files, but never on other paths of a host. */
function warnOfRelabeling(service: ServiceReading): void {
  const hostMounts = service.project.mounts.filter(
    (mount) =>
      mount.service === service.name &&
      ['pinned', 'system', 'local', 'shared'].includes(mount.kind),
  );
  for (const item of itemsOf(service.node('volumes'))) {
    const [, target = textIn(item, 'target'), options = textIn(nodeAt(item, 'bind'), 'selinux')] =
      scalarText(item)?.split(':') ?? [];
    const mount = hostMounts.find((one) => [one.target, `${one.target}/`].includes(target ?? ''));
    if (mount !== undefined && /(^|,)z(,|$)/i.test(options ?? ''))
      service.warn(
        item,
        'volumes.bind.selinux',
        `(\`:z\`) is ignored for ${mount.source}: on hosts with SELinux, label it with \`chcon\``,
      );
  }
}
