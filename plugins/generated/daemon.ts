/** Generated from `plugins/list.ts` by `npm run generate`. */
import names from '../names/daemon.ts';
import sites from '../sites/daemon.ts';
import registry from '../registry/daemon.ts';
import storage from '../storage/daemon.ts';
import block from '../block/daemon.ts';
import files from '../files/daemon.ts';
import firewall from '../firewall/daemon.ts';
import network from '../network/daemon.ts';
import address from '../address/daemon.ts';
import servers from '../servers/daemon.ts';
import clones from '../clones/daemon.ts';
import reboots from '../reboots/daemon.ts';
import secrets from '../secrets/daemon.ts';
import logs from '../logs/daemon.ts';
import accounts from '../accounts/daemon.ts';
import sysctls from '../sysctls/daemon.ts';
import backups from '../backups/daemon.ts';
import notifications from '../notifications/daemon.ts';
import metrics from '../metrics/daemon.ts';
import tasks from '../tasks/daemon.ts';
import checks from '../checks/daemon.ts';
import capacity from '../capacity/daemon.ts';
import metal from '../metal/daemon.ts';
import packages from '../packages/daemon.ts';
import links from '../links/daemon.ts';
import clusterBackup from '../cluster-backup/daemon.ts';
import upgrade from '../upgrade/daemon.ts';
import permissions from '../permissions/daemon.ts';
import tokens from '../tokens/daemon.ts';
import oidc from '../oidc/daemon.ts';
import git from '../git/daemon.ts';
import updates from '../updates/daemon.ts';
import forks from '../forks/daemon.ts';
import adopt from '../adopt/daemon.ts';
import variables from '../variables/daemon.ts';
import promotion from '../promotion/daemon.ts';

export const daemonPlugins = [
  names,
  sites,
  registry,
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
  sysctls,
  backups,
  notifications,
  metrics,
  tasks,
  checks,
  capacity,
  metal,
  packages,
  links,
  clusterBackup,
  upgrade,
  permissions,
  tokens,
  oidc,
  git,
  updates,
  forks,
  adopt,
  variables,
  promotion,
] as const;

export const daemonPluginOwners = [
  'names',
  'sites',
  'registry',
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
  'sysctls',
  'backups',
  'notifications',
  'metrics',
  'tasks',
  'checks',
  'capacity',
  'metal',
  'packages',
  'links',
  'cluster-backup',
  'upgrade',
  'permissions',
  'tokens',
  'oidc',
  'git',
  'updates',
  'forks',
  'adopt',
  'variables',
  'promotion',
];
