/** Generated from `plugins/list.ts` by `npm run generate`. */
import sites from '../sites/plan.ts';
import block from '../block/plan.ts';
import files from '../files/plan.ts';
import firewall from '../firewall/plan.ts';
import network from '../network/plan.ts';
import address from '../address/plan.ts';
import servers from '../servers/plan.ts';
import secrets from '../secrets/plan.ts';
import logs from '../logs/plan.ts';
import accounts from '../accounts/plan.ts';
import sysctls from '../sysctls/plan.ts';
import backups from '../backups/plan.ts';
import notifications from '../notifications/plan.ts';
import checks from '../checks/plan.ts';
import capacity from '../capacity/plan.ts';
import metal from '../metal/plan.ts';

export const planHooks = [
  sites,
  block,
  files,
  firewall,
  network,
  address,
  servers,
  secrets,
  logs,
  accounts,
  sysctls,
  backups,
  notifications,
  checks,
  capacity,
  metal,
] as const;

export const planHookOwners = [
  'sites',
  'block',
  'files',
  'firewall',
  'network',
  'address',
  'servers',
  'secrets',
  'logs',
  'accounts',
  'sysctls',
  'backups',
  'notifications',
  'checks',
  'capacity',
  'metal',
];
