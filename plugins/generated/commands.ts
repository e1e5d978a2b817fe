/** Generated from `plugins/list.ts` by `npm run generate`. */
import names from '../names/commands.ts';
import sites from '../sites/commands.ts';
import registry from '../registry/commands.ts';
import storage from '../storage/commands.ts';
import block from '../block/commands.ts';
import files from '../files/commands.ts';
import firewall from '../firewall/commands.ts';
import network from '../network/commands.ts';
import address from '../address/commands.ts';
import servers from '../servers/commands.ts';
import clones from '../clones/commands.ts';
import reboots from '../reboots/commands.ts';
import secrets from '../secrets/commands.ts';
import logs from '../logs/commands.ts';
import accounts from '../accounts/commands.ts';
import backups from '../backups/commands.ts';
import notifications from '../notifications/commands.ts';
import metrics from '../metrics/commands.ts';
import tasks from '../tasks/commands.ts';
import checks from '../checks/commands.ts';
import capacity from '../capacity/commands.ts';
import metal from '../metal/commands.ts';
import packages from '../packages/commands.ts';
import links from '../links/commands.ts';
import clusterBackup from '../cluster-backup/commands.ts';
import upgrade from '../upgrade/commands.ts';
import permissions from '../permissions/commands.ts';
import tokens from '../tokens/commands.ts';
import oidc from '../oidc/commands.ts';
import git from '../git/commands.ts';
import updates from '../updates/commands.ts';
import forks from '../forks/commands.ts';
import adopt from '../adopt/commands.ts';
import transfer from '../transfer/commands.ts';
import variables from '../variables/commands.ts';
import promotion from '../promotion/commands.ts';

export const pluginCommands = [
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
  transfer,
  variables,
  promotion,
] as const;
