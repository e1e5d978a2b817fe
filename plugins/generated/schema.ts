/** Generated from `plugins/list.ts` by `npm run generate`. */
import sites from '../sites/schema.ts';
import storage from '../storage/schema.ts';
import block from '../block/schema.ts';
import firewall from '../firewall/schema.ts';
import network from '../network/schema.ts';
import servers from '../servers/schema.ts';
import clones from '../clones/schema.ts';
import reboots from '../reboots/schema.ts';
import logs from '../logs/schema.ts';
import accounts from '../accounts/schema.ts';
import sysctls from '../sysctls/schema.ts';
import backups from '../backups/schema.ts';
import notifications from '../notifications/schema.ts';
import checks from '../checks/schema.ts';
import capacity from '../capacity/schema.ts';
import metal from '../metal/schema.ts';
import packages from '../packages/schema.ts';
import clusterBackup from '../cluster-backup/schema.ts';
import upgrade from '../upgrade/schema.ts';
import permissions from '../permissions/schema.ts';
import oidc from '../oidc/schema.ts';
import git from '../git/schema.ts';
import updates from '../updates/schema.ts';
import forks from '../forks/schema.ts';
import variables from '../variables/schema.ts';
import promotion from '../promotion/schema.ts';

export const pluginSchemas = [
  sites,
  storage,
  block,
  firewall,
  network,
  servers,
  clones,
  reboots,
  logs,
  accounts,
  sysctls,
  backups,
  notifications,
  checks,
  capacity,
  metal,
  packages,
  clusterBackup,
  upgrade,
  permissions,
  oidc,
  git,
  updates,
  forks,
  variables,
  promotion,
] as const;
