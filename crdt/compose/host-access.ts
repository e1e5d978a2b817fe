/**
 * Reads the Compose fields that grant access to the host: `privileged`, devices, GPUs, the runtime and security
 * options.
 */
import type { FileNode } from '../file/file-tree.ts';
import { isHostSpecific, missingPathWarning } from './host-paths.ts';
import { itemsOf, textIn, scalarText, nodeAt, textsOf } from './nodes.ts';
import { unlessEmpty, type DesiredFields, type ServiceReading } from './reading.ts';
import { jsonOrNull } from '../json.ts';

export const hostAccessFields = [
  'device_cgroup_rules',
  'devices',
  'gpus',
  'privileged',
  'runtime',
  'security_opt',
] as const;

export function hostAccessOf(service: ServiceReading): DesiredFields {
  const deviceRules = unlessEmpty(service.texts('device_cgroup_rules'));
  return {
    privileged: service.flag('privileged') === true ? true : undefined,
    devices: devicesOf(service),
    deviceRules,
    gpus: gpusOf(service),
    runtime: service.text('runtime'),
    ...securityOf(service),
  };
}

function devicesOf(service: ServiceReading): readonly string[] | undefined {
  const found = itemsOf(service.node('devices')).map((item): string => {
    const text = deviceIn(service, item);
    const [source = ''] = text.split(':');
    if (isHostSpecific(source)) service.project.bound.add(source);
    // CDI devices are named by vendor and have no path to check.
    const { files } = service.project;
    if (source.startsWith('/') && !files.isRemote && files.kind(source) === 'missing')
      service.warn(item, 'devices', `${source} ${missingPathWarning}`);
    return text;
  });
  return unlessEmpty(found);
}

function deviceIn(service: ServiceReading, item: FileNode): string {
  if (item.kind !== 'map') return scalarText(item) ?? '';
  const known = ['source', 'target', 'permissions'];
  service.fieldsIn(item, 'devices', known);
  return known.flatMap((field) => textIn(item, field) ?? []).join(':');
}

/** Reads the GPU request as 'all', a count, or a list of IDs such as 'ids:0,1'. */
function gpusOf(service: ServiceReading): string | undefined {
  const gpus = service.node('gpus');
  if (scalarText(gpus) === 'all') return 'all';
  const reserved = service.deploy('resources', 'reservations', 'devices');
  const [node, ...others] = [...itemsOf(gpus), ...itemsOf(reserved)];
  if (node === undefined) return undefined;
  const path = itemsOf(gpus).length > 0 ? 'gpus' : 'deploy.resources.reservations.devices';
  const kinds = textsOf(nodeAt(node, 'capabilities'));
  if (others.length > 0) service.warn(node, path, 'has several entries: only the first is used');
  if (path !== 'gpus' && !kinds.some((kind) => ['gpu', 'nvidia', 'compute'].includes(kind)))
    return service.unsupported(node, path, kinds.join(', '), 'list the device under `devices`');
  return countOf(service, node);
}

function countOf(service: ServiceReading, node: FileNode): string {
  const ids = textsOf(nodeAt(node, 'device_ids'));
  if (ids.length === 0) {
    const count = textIn(node, 'count') ?? 'all';
    return count === '-1' ? 'all' : count;
  }
  service.project.bound.add(`GPU ${ids.join(', ')}`);
  return `ids:${ids.join(',')}`;
}

function securityOf(service: ServiceReading): DesiredFields {
  const node = service.node('security_opt');
  const options = (service.texts('security_opt') ?? []).map((option) =>
    option.replace(/^([a-z-]+):/, '$1='),
  );
  const isAsked = options.some((option) => /^no-new-privileges(=(true|t|1))?$/i.test(option));
  const others = options.filter((option) => !option.startsWith('no-new-privileges'));
  const found = others.flatMap((option) => {
    const [, file] = /^seccomp=((?:\.{0,2}\/).*|.*\.json)$/.exec(option) ?? [];
    if (file === undefined || node === undefined) return [option];
    const profile = jsonOrNull(service.project.files.text(file));
    if (profile === null)
      service.error(node, 'security_opt', `${file}: no such file, or not valid JSON`);
    // Docker expects the profile as a single line of JSON.
    return profile === null ? [] : [`seccomp=${JSON.stringify(profile)}`];
  });
  return {
    noNewPrivileges: isAsked,
    securityOptions: unlessEmpty(found),
  };
}
