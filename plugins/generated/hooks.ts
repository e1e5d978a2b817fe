/** Generated from `plugins/list.ts` by `npm run generate`. */
import names from '../names/hooks.ts';
import sites from '../sites/hooks.ts';
import storage from '../storage/hooks.ts';
import block from '../block/hooks.ts';
import files from '../files/hooks.ts';
import firewall from '../firewall/hooks.ts';
import network from '../network/hooks.ts';
import address from '../address/hooks.ts';
import servers from '../servers/hooks.ts';
import clones from '../clones/hooks.ts';
import reboots from '../reboots/hooks.ts';
import secrets from '../secrets/hooks.ts';
import logs from '../logs/hooks.ts';
import accounts from '../accounts/hooks.ts';
import backups from '../backups/hooks.ts';
import notifications from '../notifications/hooks.ts';
import checks from '../checks/hooks.ts';
import capacity from '../capacity/hooks.ts';
import metal from '../metal/hooks.ts';
import clusterBackup from '../cluster-backup/hooks.ts';
import upgrade from '../upgrade/hooks.ts';
import permissions from '../permissions/hooks.ts';
import deployments from '../deployments/hooks.ts';
import git from '../git/hooks.ts';
import updates from '../updates/hooks.ts';
import forks from '../forks/hooks.ts';
import adopt from '../adopt/hooks.ts';
import promotion from '../promotion/hooks.ts';

export const operationHooks = [
  names,
  sites,
  storage,
  block,
  files,
  firewall,
  network,
  address,
  servers,
  clones,
  reboots,
  secrets,
  logs,
  accounts,
  backups,
  notifications,
  checks,
  capacity,
  metal,
  clusterBackup,
  upgrade,
  permissions,
  deployments,
  git,
  updates,
  forks,
  adopt,
  promotion,
] as const;

export const operationHookOwners = [
  'names',
  'sites',
  'storage',
  'block',
  'files',
  'firewall',
  'network',
  'address',
  'servers',
  'clones',
  'reboots',
  'secrets',
  'logs',
  'accounts',
  'backups',
  'notifications',
  'checks',
  'capacity',
  'metal',
  'cluster-backup',
  'upgrade',
  'permissions',
  'deployments',
  'git',
  'updates',
  'forks',
  'adopt',
  'promotion',
];
