/**
 * Reads the namespace fields `network_mode`, `pid`, `ipc`, `uts`, `userns_mode` and `cgroup`. A container can share a
 * namespace with its host or with another service of the project, in which case both always run on the same host.
 */
import { scalarText } from './nodes.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';

/** `words` lists the modes that Docker and Trellis both have. Default modes need no entry. */
const modes = [
  { field: 'network_mode', as: 'networkMode', words: ['host', 'none'], hasOthers: true },
  { field: 'pid', as: 'pidMode', words: ['host'], hasOthers: true },
  { field: 'ipc', as: 'ipcMode', words: ['host', 'none', 'private', 'shareable'], hasOthers: true },
  { field: 'cgroup', as: 'cgroupMode', words: ['host', 'private'], hasOthers: false },
  { field: 'userns_mode', as: 'userMode', words: ['host'], hasOthers: false },
  { field: 'uts', as: 'utsMode', words: ['host'], hasOthers: false },
] as const;

export const modeFields = modes.map(({ field }) => field);
export const sharedFields = ['network_mode', 'pid', 'ipc'] as const;

export function modesOf(service: ServiceReading): DesiredFields {
  const found: Record<string, string> = {};
  for (const { field, as, words, hasOthers } of modes) {
    const node = service.node(field);
    const text = scalarText(node) ?? '';
    // Docker's default mode needs no setting.
    if (node === undefined || ['', 'bridge', 'default'].includes(text)) continue;
    const word = words.find((one) => one === text);
    const mode = word ?? (hasOthers ? sharedNamespaceMode(service, field) : undefined);
    if (mode === undefined) service.unsupported(node, field, text, `use ${words.join(' or ')}`);
    else if (mode !== null) found[as] = mode;
  }
  return found;
}

/**
 * Converts `service:db` to 'with:shop-db'. Returns null after reporting an error, or undefined if the value is not a
 * service or container reference.
 */
function sharedNamespaceMode(service: ServiceReading, field: string): string | null | undefined {
  const { services, containers } = service.project;
  const text = service.text(field);
  const [, kind = ''] = sharing.exec(text ?? '') ?? [];
  if (kind === '') return undefined;
  const cluster = services.get(sharedService(text, containers) ?? '');
  if (cluster !== undefined) return `with:${cluster}`;
  const there = [...(kind === 'service' ? services : containers).keys()].join(', ');
  const known = there === '' ? 'no service has a `container_name`' : `available: ${there}`;
  const todo = "to use a container of another project, add that project's file with `include`";
  service.fieldError(
    field,
    `refers to ${text}, which is not defined in this file; ${known}; ${todo}`,
  );
  return null;
}

const sharing = /^(service|container):(.+)$/;

/**
 * Resolves 'service:NAME' or 'container:NAME' to a Compose service name. Returns undefined for other values and for
 * unknown containers.
 */
export function sharedService(
  text: string | undefined,
  containers: ReadonlyMap<string, string>,
): string | undefined {
  const [, kind, name = ''] = sharing.exec(text ?? '') ?? [];
  if (kind === undefined) return undefined;
  return kind === 'service' ? name : containers.get(name);
}
