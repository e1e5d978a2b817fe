/** Defines a service's `image` field, and the rules for services that have no container. */
import { hostServiceFields, hostServiceOf, targetError } from '../containers/host-services.ts';
import { imageNameError } from '../containers/image-name.ts';
import { reportInvalid } from '../file/field-reader.ts';
import type { Service } from '../objects.ts';
import type { Grant } from '../privileges/privilege.ts';
import { isSameValue } from '../same-value.ts';
import type { Fields, Form } from './field.ts';
import { isText } from './forms.ts';

const imageCharsShown = 100;

function imageError(name: string): string | null {
  const hostService = hostServiceOf(name);
  return hostService === null ? imageNameError(name) : targetError(hostService);
}

export const imageForm: Form<string> = {
  type: 'an image name',
  schema: { type: 'string' },
  leaves: '',
  read: (node, path, errors) => {
    // Use the source text, because an image ID that consists only of digits is also a valid name.
    const name = node.kind === 'scalar' ? node.text : '';
    const fault = imageError(name);
    return fault === null ? name : reportInvalid(node, path, errors, fault);
  },
  store: (leaves, at, spec) => leaves.set(at, spec),
  // Reject an invalid stored image name. It would cause a different error on every host, or could alter the path of a
  // request to the container engine's API.
  find: (leaves, at) => {
    const name = leaves.text(at);
    const fault = name === undefined ? null : imageError(name);
    if (fault !== null) leaves.refuse(`image ${name?.slice(0, imageCharsShown)} ${fault}`);
    return name;
  },
  print: (name) => name,
  fits: isText,
};

export function imageGrants(image: string, { role }: Partial<Service>): readonly Grant[] {
  const { kind, target: item } = hostServiceOf(image) ?? {};
  if (item === undefined) return [];
  return kind === 'systemd'
    ? [{ what: 'controls a systemd unit', item, detail: role ?? '', role }]
    : [{ what: 'forwards connections to an external server', item }];
}

interface Checked extends Partial<Pick<Service, 'image' | 'networkMode' | 'update'>> {
  readonly ports?: readonly unknown[];
  readonly health?: { readonly kind?: string };
}

/** Lists the fields that contradict a unit or an external server, each with its name in a file and the reason. */
export function hostServiceErrors(
  service: Checked,
  fields: Fields,
): readonly (readonly [string, string])[] {
  const { image, networkMode, ports = [], health, update } = service;
  const kind = hostServiceOf(image)?.kind;
  if (kind === undefined) return [];
  const needsContainer = `requires a container, which ${kind}:// services do not have`;
  const errors: [string, string][] = [];
  for (const [key, value] of Object.entries(service)) {
    const field = fields[key];
    if (field === undefined || field.inFile === null || hostServiceFields.has(key)) continue;
    if (!isSameValue(value, field.default)) errors.push([field.inFile ?? key, needsContainer]);
  }
  if (health?.kind === 'exec') errors.push(['health', `with a command ${needsContainer}`]);
  if ((update?.before ?? update?.verify) !== undefined)
    errors.push(['update', `with a command ${needsContainer}`]);
  if (kind === 'systemd' && networkMode !== 'host')
    errors.push(['networkMode', 'must be `host` for a systemd unit']);
  if (kind === 'external' && networkMode !== undefined)
    errors.push(['networkMode', needsContainer]);
  if (kind === 'external' && ports.length === 0)
    errors.push(['ports', "must list the external server's ports"]);
  return errors;
}
