/** Declares roles, which group hosts by purpose. Every service and storage belongs to one role. */
import type { Role } from '../objects.ts';
import type { Kind, ObjectSpec, Form, Named } from './field.ts';
import { checkedText, flag, mark, nameOf, whole } from './forms.ts';
import { readHostAddress } from '../addresses/host-address.ts';
import { listForm } from './lists.ts';
import { providerForm } from './provider.ts';
import { labelPattern } from '../file/field-reader.ts';
import type { RoleFields } from '../plugin-schema.ts';
import { named } from '../privileges/references.ts';

export interface RoleSpec
  extends ObjectSpec, Partial<Omit<Role, keyof Named | 'isStrict' | 'isIdentical'>> {
  readonly isStrict?: boolean;
  readonly isIdentical?: boolean;
}

export const minHostsMax = 10_000;

export function addressFault(text: string): string | null {
  const address = readHostAddress(text);
  if (address === null || address.startsWith('169.254.'))
    return 'must be a unicast IP address without a prefix length, such as 192.0.2.10';
  return address === text ? null : `must be written as ${address}`;
}

export function addressHookFault(text: string): string | null {
  return text.length <= 200 && /^(\/[\w.+@-]+)+$/.test(text)
    ? null
    : 'must be the absolute path of a program, without arguments';
}

const roleNames = listForm({
  words: 'a role name',
  countMax: 32,
  read: (text) => (labelPattern.test(text) ? text : null),
});

const signerPattern = /^[^\s#]\P{C}* (ssh|ecdsa|sk)-[\w@.-]+ AAAA[A-Za-z\d+/]+=*( \P{C}*)?$/u;

const signerList = listForm({
  words: 'a name, a key type and a public key',
  countMax: 64,
  read: (text) => {
    const line = text.trim().replaceAll(/[ \t]+/g, ' ');
    return line.length <= 4_096 && signerPattern.test(line) ? line : null;
  },
});

/** A single signer contains spaces, at which other lists are split. */
const signersForm: Form<readonly string[]> = {
  ...signerList,
  read: (node, ...rest) =>
    signerList.read(
      node.kind === 'scalar' ? { ...node, kind: 'list', items: [node] } : node,
      ...rest,
    ),
};

export const roleKind: Kind<Omit<Role, keyof RoleFields>, RoleSpec, 'roles'> = {
  section: 'roles',
  about: 'Roles group hosts by purpose. A service runs on the hosts that have its role.',
  countMax: 1_000,
  fields: {
    minHosts: {
      title: 'minimum number of hosts',
      promotion: 'initial',
      about: 'The minimum number of hosts with this role. Plans warn if there are fewer.',
      example: '2',
      form: whole({ min: 0, max: minHostsMax }),
      default: 0,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    isDedicated: {
      title: 'dedicated hosts',
      promotion: 'initial',
      inFile: 'dedicated',
      about: 'Prevents hosts with this role from having any other role.',
      example: 'true',
      form: flag,
      default: false,
      refersTo: 'none',
      privilege: 'none',
    },
    isStrict: {
      title: 'strict minimum',
      promotion: 'stays',
      inFile: 'strict',
      about: "Refuses to deploy the role's services while it has fewer than `minHosts` hosts.",
      example: 'true',
      form: mark,
      level: 7,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    isIdentical: {
      title: 'identical hosts',
      promotion: 'stays',
      inFile: 'identical',
      about:
        "Refuses to deploy the role's services while its hosts differ in architecture, number of CPUs, or memory (by over 5%).",
      example: 'true',
      form: mark,
      level: 7,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    service: {
      title: 'main service',
      promotion: 'travels',
      about:
        "The service that `ROLE.role.ENV.internal` resolves to. Defaults to the role's only service.",
      example: 'site',
      form: nameOf('service'),
      level: 7,
      change: 'nothing',
      refersTo: named('service'),
      privilege: 'none',
    },
    address: {
      title: 'floating address',
      hasOwnEffect: true,
      promotion: 'stays',
      about:
        "An unused IP address that one of the role's hosts holds, and that moves to another if that host fails.",
      example: '192.0.2.10',
      form: checkedText('an IP address', addressFault),
      level: 7,
      change: 'nothing',
      refersTo: 'none',
      privilege: (item: string) => [
        { what: 'adds an IP address to its hosts', item, isRemovalHarmless: true },
      ],
    },
    addressHook: {
      title: 'address hook',
      promotion: 'stays',
      about:
        'A program that a host runs as root when it takes over `address`, with the address as its argument.',
      example: '/usr/local/bin/claim-address',
      form: checkedText('an absolute path', addressHookFault),
      level: 7,
      change: 'nothing',
      refersTo: 'none',
      privilege: (item: string, { name }: RoleSpec) => [
        { what: 'runs a program as root', item, role: name, isRemovalHarmless: true },
      ],
    },
    includes: {
      title: 'included roles',
      promotion: 'travels',
      about: 'Makes the role a group: its hosts also have these roles. Groups cannot be nested.',
      example: '[postgres, redis]',
      form: roleNames,
      level: 7,
      refersTo: named('role'),
      // An included role may be one that only admins can assign.
      privilege: (roles: readonly string[], { name }: RoleSpec) =>
        roles.map((item) => ({ what: 'gives its hosts more roles', item, role: name })),
    },
    conflicts: {
      title: 'conflicting roles',
      promotion: 'initial',
      about:
        "Roles that cannot share a host with this one. `role add` refuses them, and the role's services are not deployed while a host has both.",
      example: '[build]',
      form: roleNames,
      level: 7,
      change: 'nothing',
      refersTo: named('role'),
      privilege: 'none',
    },
    requires: {
      title: 'required roles',
      promotion: 'travels',
      about:
        "Refuses to deploy the role's services until each of these roles has a host. To order the start of services, use their `dependsOn`.",
      example: '[db]',
      form: roleNames,
      level: 7,
      change: 'nothing',
      refersTo: named('role'),
      privilege: 'none',
    },
    signers: {
      title: 'signers',
      promotion: 'stays',
      about:
        'Who may sign the packages that `trellis import` adds to this role, as lines of an OpenSSH allowed signers file.',
      example:
        "['acme ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKxHzm1Zt0nX3pC8u5oQe7Vb2yLw9RkT4dJfA6sNgE0i']",
      form: signersForm,
      level: 7,
      change: 'nothing',
      refersTo: 'none',
      privilege: (lines: readonly string[]) =>
        lines.map((detail) => ({
          what: 'accepts signed packages',
          item: detail.split(/\s/)[0]!,
          detail,
        })),
    },
    provider: {
      title: 'provider',
      hasOwnEffect: true,
      promotion: 'stays',
      about:
        "Rents additional hosts (experimental) while the role's instances do not fit, or while it has fewer than `minHosts`.",
      example: '{ name: dev, size: local, max: 4 }',
      form: providerForm,
      level: 7,
      change: 'nothing',
      refersTo: 'parts',
      privilege: 'parts',
    },
  },
};
