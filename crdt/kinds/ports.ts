/**
 * Defines a service's ports. In a file, `ports` also sets where each port is published (`reach`), which is stored
 * separately.
 */
import { choice, listOf, type FieldReader } from '../file/field-reader.ts';
import { FileErrors, type FileNode } from '../file/file-tree.ts';
import { hostAddressHint, isHostAddress, readHostAddress } from '../addresses/host-address.ts';
import type { PortReach, Service, ServicePort } from '../objects.ts';
import { pointerOf } from '../document/leaves.ts';
import { addressesOverlap, bindAddressOf, type BindAddress } from '../addresses/bind-addresses.ts';
import { longPorts } from '../file/short-forms.ts';
import type { Form, PartsOf } from './field.ts';
import { whole, isText, nameOf, oneLeaf, oneOf } from './forms.ts';
import { findParts, fitsParts, group, printParts, storeParts } from './group.ts';
import { mirrorPortGrants } from '../privileges/containers.ts';
import { named } from '../privileges/references.ts';

export type PortSpec = Pick<ServicePort, 'name' | 'container'> & Partial<ServicePort>;

export const portsMax = 256;
const reaches = ['cluster', 'loopback'] as const satisfies readonly PortReach[];
const isReach = (value: unknown): value is PortReach =>
  reaches.includes(value as 'cluster') || isHostAddress(value);

interface WrittenPort extends ServicePort {
  readonly reach?: PortReach | 'host';
}

const portNumber = { ...whole({ min: 1, max: 65_535 }), type: 'a port from 1 to 65535' };

/** Stands for `host: auto` until `apply` allocates a port. */
export const autoPort = 0;

const hostPort: Form<number> = {
  ...portNumber,
  type: `${portNumber.type}, or auto`,
  schema: { anyOf: [portNumber.schema, { const: 'auto' }] },
  read: (node, ...rest) =>
    node.kind === 'scalar' && node.text === 'auto' ? autoPort : portNumber.read(node, ...rest),
};

const reachForm: Form<PortReach | 'host'> = oneLeaf({
  type: `host, cluster, loopback or ${hostAddressHint}`,
  schema: { anyOf: [{ enum: ['host', ...reaches] }, { type: 'string', pattern: '[.:]' }] },
  read: (node, path, errors) => {
    const text = node.kind === 'scalar' ? node.text : '';
    return (
      readHostAddress(text) ??
      (choice(node, path, errors, ['host', ...reaches, hostAddressHint] as const) as PortReach)
    );
  },
  isGood: (value) => value === 'host' || isReach(value),
});

const parts: PartsOf<WrittenPort> = {
  name: {
    about:
      'The name that other services use for the port, as in `{{services.site.ports.http}}`. Defaults to `p` and the port number, such as p80.',
    example: 'http',
    form: nameOf('port'),
    refersTo: 'none',
    privilege: 'none',
  },
  container: {
    about: 'The port that the process listens on inside the container.',
    example: '80',
    form: portNumber,
    isRequired: true,
    refersTo: 'none',
    privilege: 'none',
  },
  host: {
    about:
      "The port number to publish on the host. `auto` takes a free one from the environment's `ports.range`, and defaults to `expose: public` and `reach: cluster`. If omitted, the port is only reachable through the service's name.",
    example: '8080',
    form: hostPort,
    refersTo: named('port'),
    privilege: mirrorPortGrants,
  },
  protocol: {
    about: 'The transport protocol of the port.',
    example: 'udp',
    form: oneOf(['tcp', 'udp']),
    default: 'tcp',
    refersTo: 'none',
    privilege: 'none',
  },
  expose: {
    about:
      "Which of a host's addresses the `host` port is published on. `members`: only the address that cluster members use to reach the host; `public`: all of the host's addresses.",
    example: 'public',
    form: oneOf(['members', 'public']),
    default: 'members',
    refersTo: 'none',
    privilege: 'none',
  },
  reach: {
    about:
      'Which hosts publish the `host` port. `host`: the host that runs the service; `cluster`: every host, forwarding to the service; `loopback`: the host that runs the service, on 127.0.0.1 only. An IP address such as `192.168.1.5`: the host that has this address, on that address only.',
    example: 'cluster',
    form: reachForm,
    refersTo: 'none',
    privilege: 'none',
  },
};

const { name: _named, reach: _stored, ...stored } = parts;

const port = group<WrittenPort, PortSpec & Pick<WrittenPort, 'reach'>>(parts, {
  otherNames: {
    containerPort: 'container',
    hostPort: 'host',
    port: 'container',
    published: 'host',
    target: 'container',
    targetPort: 'container',
  },
  check: ({ expose, reach }, { fields, path, errors }, node) => {
    const report = (words: string): void => errors.add(node, path, `${path}${words}`);
    if (expose === 'public' && !fields.has('host'))
      report(': expose: public requires a published port; set `host` to a port number');
    if (reach !== undefined && !fields.has('host'))
      report(`: reach: ${reach} requires a published port; set \`host\` to a port number`);
    if ((reach === 'loopback' || isHostAddress(reach)) && expose === 'public')
      report(`: expose: public cannot be combined with reach: ${reach}`);
  },
});

type ReadPort = PortSpec & Pick<WrittenPort, 'reach'>;

interface ReadPorts {
  readonly ports: readonly ReadPort[];
  /** False if any port had errors and is therefore missing from `ports`. */
  readonly isWhole: boolean;
}

/** Caches parsed ports, because other fields also refer to them. */
const readBefore = new WeakMap<FileNode, ReadPorts>();

function readPorts(node: FileNode, path: string, errors: FileErrors): ReadPorts {
  const before = errors.count;
  const list = listOf(longPorts(node, path, errors), path, errors, portsMax);
  const seen = new Set<string>();
  const open = new Map<string, readonly BindAddress[]>();
  const ports = (list?.items ?? []).flatMap((item, i) => {
    const where = `${path}[${i}]`;
    const one = port.read(item, where, errors);
    // Ports without a name were given a generated one above, so a name can only be missing if it was invalid, which has
    // already been reported.
    if (one?.name === undefined) return [];
    const { host, protocol = 'tcp', reach } = one;
    const key = `port name ${one.name}`;
    if (seen.has(key)) errors.add(item, where, `${where}: ${key} is used twice in this service`);
    seen.add(key);
    if (host === undefined) return [one];
    if (host === autoPort) {
      const isOnOneAddress = reach === 'loopback' || isHostAddress(reach);
      return [isOnOneAddress ? one : ({ expose: 'public', reach: 'cluster', ...one } as const)];
    }
    const [number, place] = [`${host}/${protocol}`, bindAddressOf(reach)];
    const others = open.get(number) ?? [];
    if (others.some((other) => addressesOverlap(other, place)))
      errors.add(item, where, `${where}: host port ${number} is used twice in this service`);
    open.set(number, [...others, place]);
    return [one];
  });
  const read = { ports, isWhole: errors.count === before };
  readBefore.set(node, read);
  return read;
}

/**
 * Returns the service's ports, for validating another field that refers to one, such as a health check. Returns null if
 * the ports have errors, so that the reference is not reported as a further error.
 */
export function portsBeside({ fields }: FieldReader): readonly PortSpec[] | null {
  const entry = fields.get('ports');
  if (entry === undefined) return [];
  const { ports, isWhole } = portsOf(entry.value);
  return isWhole ? ports : null;
}

/** Parses ports without reporting errors, which is left to the reader of the `ports` field. */
function portsOf(node: FileNode): ReadPorts {
  return readBefore.get(node) ?? readPorts(node, '', new FileErrors(''));
}

export const portsForm: Form<Service['ports'], readonly PortSpec[]> = {
  type: `a list of at most ${portsMax} maps or strings such as '8080:80'`,
  schema: {
    type: ['array', 'string', 'integer'],
    maxItems: portsMax,
    items: {
      anyOf: [{ type: ['string', 'integer'] }, port.schema],
    },
  },
  parts: port.parts!,
  isList: true,
  leaves: '/[^/]+/(container|host|protocol|expose)',
  read: (node, path, errors) =>
    readPorts(node, path, errors).ports.map(({ reach: _reach, ...one }) => one),
  store: (leaves, at, spec) => {
    for (const { name, ...one } of spec) storeParts(stored, leaves, at + pointerOf(name), one);
  },
  // A port counts as defined only if its container port number is stored.
  find: (leaves, at) =>
    leaves.named(at.slice(1)).flatMap((name) => {
      const own = at + pointerOf(name);
      if (leaves.whole(`${own}/container`) === undefined) return [];
      return [{ name, ...findParts(stored, leaves, own) } as ServicePort];
    }),
  print: (ports, service) =>
    ports.map((one) => {
      const reach = (service as Pick<Service, 'publish'>).publish?.[one.name];
      return printParts(parts, reach === undefined ? one : { ...one, reach });
    }),
  fits: (value) =>
    Array.isArray(value) &&
    value.every(
      (one) => isText((one as Partial<ServicePort> | null)?.name) && fitsParts(stored, one),
    ),
};

/** The field type that stores where each port is published (its `reach`). The default, `host`, is not stored. */
export const publishForm: Form<NonNullable<Service['publish']>> = {
  type: portsForm.type,
  schema: portsForm.schema,
  leaves: '/[^/]+',
  read: (node) => {
    const own = portsOf(node).ports.flatMap(({ name, reach }) =>
      reach === undefined || reach === 'host' ? [] : [[name, reach] as const],
    );
    return own.length === 0 ? undefined : Object.fromEntries(own);
  },
  store: (leaves, at, spec) => {
    for (const [name, reach] of Object.entries(spec)) leaves.set(at + pointerOf(name), reach);
  },
  // Ignore the `reach` of a port that no longer exists or is no longer published. Concurrent configuration changes can
  // leave such entries behind.
  find: (leaves, at) => {
    const own = leaves.named('ports').flatMap((name) => {
      if (leaves.whole(pointerOf('ports', name, 'container')) === undefined) return [];
      const reach = leaves.value(at + pointerOf(name), isReach) as PortReach | undefined;
      const isFixed = leaves.whole(pointerOf('ports', name, 'host')) !== undefined;
      return reach === undefined || !isFixed ? [] : [[name, reach] as const];
    });
    return own.length === 0 ? undefined : Object.fromEntries(own);
  },
  print: () => undefined,
  fits: (value) =>
    typeof value === 'object' && value !== null && Object.values(value).every(isReach),
};
