/** Declares roles, which group hosts by purpose. Every service and storage belongs to one role. */
import type { Role } from '../objects.ts';
import type { Kind, ObjectSpec } from './field.ts';
import { flag, mark, whole } from './forms.ts';

export interface RoleSpec extends ObjectSpec, Partial<Pick<Role, 'minHosts' | 'isDedicated'>> {
  readonly isStrict?: boolean;
  readonly isIdentical?: boolean;
}

export const minHostsMax = 10_000;

export const roleKind: Kind<Role, RoleSpec, 'roles'> = {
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
      privilege: 'none',
    },
  },
};
