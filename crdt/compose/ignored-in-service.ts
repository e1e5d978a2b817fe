/** Warns about the settings of a service that are ignored, including those for which that depends on the value. */
import type { FileNode } from '../file/file-tree.ts';
import { entriesAt, warnOfIgnored } from './ignored.ts';
import { itemsOf, nodeAt, scalarText, textIn, textsOf } from './nodes.ts';
import type { ServiceReading } from './reading.ts';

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
        '(`:z`) is ignored for paths outside the project: on hosts with SELinux, label them with `chcon`',
      );
  }
}
