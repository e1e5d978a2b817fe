/** Declares roles, which group hosts by purpose. Every service and storage belongs to one role. */
import type { Role } from '../objects.ts';
import type { Kind, SaidObject } from './field.ts';
import { flag, whole } from './forms.ts';

export interface RoleSpec extends SaidObject, Partial<Pick<Role, 'minHosts' | 'isDedicated'>> {}

export const minHostsMax = 10_000;

export const roleKind: Kind<Role, RoleSpec, 'roles'> = {
  section: 'roles',
  about: 'Purposes of hosts. A service runs on hosts that have its role.',
  countMax: 1_000,
  fields: {
    minHosts: {
      title: 'hosts that it needs',
      about: 'Plans warn if fewer hosts than this have the role.',
      example: '2',
      form: whole({ min: 0, max: minHostsMax }),
      default: 0,
      change: 'nothing',
      privilege: 'none',
    },
    isDedicated: {
      title: 'whether its hosts have other roles',
      inFile: 'dedicated',
      about: 'Hosts with this role may have no other.',
      example: 'true',
      form: flag,
      default: false,
      privilege: 'none',
    },
  },
};
