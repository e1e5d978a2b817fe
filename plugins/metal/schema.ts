/** Adds network boot and systems to the configuration. `records.ts` parses the settings. */
import { defineSchema } from '../../crdt/plugin-schema.ts';
import type { Kind, Named, ObjectSpec } from '../../crdt/kinds/field.ts';
import { checkedText, mark, nameOf, time, isText } from '../../crdt/kinds/forms.ts';
import { listForm } from '../../crdt/kinds/lists.ts';
import { readNetwork, formatIpv4 } from '../../crdt/addresses/networks.ts';
import { prefixLengthOf } from '../../crdt/addresses/tunnel-address.ts';
import { addressNumber, isInSpan, rangeSpan, subnetSpan } from './schema/addresses.ts';
import type { Rules } from '../../crdt/privileges/privilege.ts';
import { named } from '../../crdt/privileges/references.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** Records as JSON, by their paths below /metal/. */
    readonly metal?: Readonly<Record<string, string>>;
  }
}

export interface Netboot extends Named {
  readonly subnet: string;
  readonly role: string;
  readonly range?: string;
  readonly gateway?: string;
  readonly isPrivate?: true;
}

export interface SystemDefinition extends Named {
  readonly release: string;
  readonly archive: string;
  readonly kernel: readonly string[];
  readonly kernelOptions?: readonly string[];
  readonly packages?: readonly string[];
  readonly available?: readonly string[];
  readonly script?: string;
  readonly keep?: readonly string[];
  readonly maxAgeMs: number;
  /** The latest update as JSON. It is part of the plan, so that approval by a second operator covers it. */
  readonly update?: string;
}

type SpecFor<Value> = ObjectSpec & Partial<Omit<Value, keyof Named>>;

export const provisionerRole = 'provisioner';
export const kernelOptionPattern = /^(?!trellis\.)\w[\w.,:=/@+-]*$/;
export const debianArchive = 'http://deb.debian.org/debian';

const granting = (what: string) =>
  ({
    promotion: 'stays',
    change: 'nothing',
    refersTo: 'none',
    // The paths of scripts and packages are relative to the source file.
    privilege: (value: unknown, { source }: Named, rules: Rules) => [
      { what, detail: `${String(value)} ${rules && source}` },
    ],
  }) as const;
const boots = granting('answers network boots');
const runs = granting('defines the operating system of hosts');

const matching = (type: string, pattern: RegExp) =>
  checkedText(type, (text) =>
    text.length <= 300 && pattern.test(text) ? null : `must be ${type}`,
  );
const listOf = (words: string, pattern: RegExp) =>
  listForm({
    words,
    countMax: 500,
    read: (text) => (text.length <= 300 && pattern.test(text) ? text : null),
  });
const packageList = listOf('a Debian package name', /^[a-z0-9][a-z0-9+.-]*[a-z0-9+]$/);

export function subnetError(text: string): string | null {
  const isValid =
    /^[\d.]+\/\d+$/.test(text) &&
    readNetwork(text) === text &&
    prefixLengthOf(text) <= 29 &&
    prefixLengthOf(text) >= 8;
  return isValid
    ? null
    : 'must be the network address of an IPv4 subnet from /8 to /29, such as 192.168.1.0/24';
}

/** Returns why the range or the gateway does not fit the subnet, or null. */
export function netbootError(spec: Partial<Omit<Netboot, 'isPrivate'>>): string | null {
  const { subnet, range, gateway } = spec;
  if (subnet === undefined) return null;
  if (gateway !== undefined && !isInSpan(subnetSpan(subnet), gateway))
    return `gateway ${gateway} is outside ${subnet}`;
  if (range === undefined) return null;
  const span = rangeSpan(range);
  if (!(span[1] - span[0] >= 2))
    return 'range must have at least three addresses, as in 192.168.1.200-249';
  if (isInSpan(span, gateway ?? '')) return `range ${range} includes the gateway`;
  return span.every((one) => isInSpan(subnetSpan(subnet), formatIpv4(one)))
    ? null
    : `range ${range} is outside ${subnet}`;
}

const netboot: Kind<
  Netboot,
  SpecFor<Omit<Netboot, 'isPrivate'>> & { readonly isPrivate?: boolean },
  'netboot'
> = {
  section: 'netboot',
  about:
    'Network segments on which hosts answer network boots after `trellis hw open` (experimental).',
  countMax: 32,
  level: 7,
  fields: {
    subnet: {
      ...boots,
      title: 'subnet',
      about: 'The subnet of the segment.',
      example: '192.168.1.0/24',
      form: checkedText('an IPv4 subnet', subnetError),
      isRequired: true,
    },
    role: {
      ...boots,
      title: 'role',
      about: 'The first three hosts of this role in the subnet, by name, are the provisioners.',
      example: 'web',
      form: nameOf('role'),
      refersTo: named('role'),
      default: provisionerRole,
    },
    range: {
      ...boots,
      title: 'address range',
      about:
        'Addresses to lease to booting machines, on a segment without a DHCP server. Installed hosts get static addresses outside the range.',
      example: '192.168.1.200-249',
      form: matching('a range such as 192.168.1.200-249', /^[\d.]+ *- *[\d.]+$/),
    },
    gateway: {
      ...boots,
      title: 'gateway',
      about:
        "The gateway of hosts with a static address. Defaults to the provisioner's own, if that is in the subnet.",
      example: '192.168.1.1',
      form: checkedText('an IPv4 address', (text) =>
        addressNumber(text) > 0 ? null : 'must be an IPv4 address',
      ),
    },
    isPrivate: {
      ...granting('lets machines on the segment read the volumes of diskless hosts'),
      title: 'private segment',
      inFile: 'private',
      about:
        "Declares that only trusted machines are on the segment. Diskless hosts need this, because a forged MAC address can read a stopped host's volume.",
      example: 'true',
      form: mark,
    },
  },
  check: (spec, { fields, path, errors }) => {
    const [at, reason] = [(fields.get('range') ?? fields.get('gateway'))?.at, netbootError(spec)];
    if (at !== undefined && reason !== null) errors.add(at, path, `${path}: ${reason}`);
  },
};

const system: Kind<SystemDefinition, SpecFor<SystemDefinition>, 'systems'> = {
  section: 'systems',
  about:
    'Debian images for bare-metal hosts (experimental). A change takes effect with `trellis system build` and `trellis system update`.',
  countMax: 32,
  level: 7,
  fields: {
    release: {
      ...runs,
      title: 'release',
      about: 'The Debian release: trixie or later.',
      example: 'forky',
      form: matching(
        'the code name of Debian 13 or later, such as trixie',
        /^(?!bookworm|bullseye|buster)[a-z]+$/,
      ),
      default: 'trixie',
    },
    archive: {
      ...runs,
      title: 'package source',
      inFile: 'source',
      about:
        "The Debian archive, or a clone with Debian's signatures. Security updates are added only to the default.",
      example: 'file:///srv/debian',
      form: matching('an http, https or file URL', /^(https?|file):\/\/[\w./:%~+-]+$/),
      default: debianArchive,
    },
    kernel: {
      ...runs,
      title: 'kernel',
      about: 'The packages with the kernel and the firmware.',
      example: '[linux-image-cloud-amd64]',
      form: packageList,
      default: [
        'linux-image-amd64',
        'firmware-linux-free',
        'firmware-realtek',
        'firmware-bnx2',
        'firmware-bnx2x',
        'firmware-intel-misc',
      ],
    },
    kernelOptions: {
      ...runs,
      title: 'kernel options',
      about: "Additions to the kernel's command line.",
      example: '[nomodeset]',
      form: listOf('a kernel parameter without spaces or quotes', kernelOptionPattern),
    },
    packages: {
      ...runs,
      title: 'packages',
      about: 'Additional packages. Files are read on the building host, relative to this file.',
      example: '[htop, ./agent.deb]',
      form: listOf(
        'a Debian package name or the path of a .deb file',
        /^([a-z0-9][a-z0-9+.-]*[a-z0-9+]|\P{C}+\.deb)$/u,
      ),
    },
    available: {
      ...runs,
      title: 'available packages',
      about: 'Packages that are mirrored but not installed.',
      example: '[tcpdump]',
      form: packageList,
    },
    script: {
      ...runs,
      title: 'script',
      about:
        'A script that runs as root in the image. It is read like a .deb file, and must not contain secrets.',
      example: './prepare.sh',
      form: matching('the path of a script', /^\P{C}+$/u),
    },
    keep: {
      ...runs,
      title: 'kept paths',
      about: 'Additional files and directories that survive updates.',
      example: '[/opt/app]',
      form: listOf(
        'an absolute path without spaces, other than a system directory such as /etc',
        /^(?!\/(dev|proc|sys|run|\.data)(\/|$)|\/(etc|var|var\/lib|usr|(usr\/)?(s?bin|lib|lib64))\/?$)(\/(?!\.\.?(\/|$))[\w.@+-]+)+\/?$/,
      ),
    },
    maxAgeMs: {
      ...runs,
      refersTo: 'none',
      privilege: 'none',
      title: 'maximum age',
      inFile: 'maxAge',
      about: 'A finding reports hosts whose version is older.',
      example: '30d',
      form: time({ minMs: 86_400_000, maxMs: 3_650 * 86_400_000 }),
      default: 60 * 86_400_000,
    },
    update: {
      ...granting('replaces the operating system of hosts'),
      title: 'update',
      inFile: null,
      about: 'Set by `trellis system update`.',
      form: checkedText('an update', () => null),
    },
  },
};

export default defineSchema({
  kinds: { netboot, system },
  settings: {
    level: 7,
    privileges: {
      // The record of a machine is removed with its host.
      '/metal/machine': { what: 'boots and installs machines', isRemovalHarmless: true },
      '/metal': 'boots and installs machines',
    },
    read: (leaves) => {
      const own = [...leaves].flatMap(([pointer, value]) =>
        pointer.startsWith('/metal/') && isText(value)
          ? [[pointer.slice('/metal/'.length), value] as const]
          : [],
      );
      return own.length === 0 ? {} : { metal: Object.fromEntries(own) };
    },
  },
});
