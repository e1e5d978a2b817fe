/** Generated from `plugins/list.ts` by `npm run generate`. */
import sites from '../sites/ui.ts';
import registry from '../registry/ui.ts';
import storage from '../storage/ui.ts';
import block from '../block/ui.ts';
import files from '../files/ui.ts';
import firewall from '../firewall/ui.ts';
import servers from '../servers/ui.ts';
import secrets from '../secrets/ui.ts';
import logs from '../logs/ui.ts';
import accounts from '../accounts/ui.ts';
import backups from '../backups/ui.ts';
import notifications from '../notifications/ui.ts';
import tasks from '../tasks/ui.ts';
import checks from '../checks/ui.ts';
import capacity from '../capacity/ui.ts';
import metal from '../metal/ui.ts';
import packages from '../packages/ui.ts';
import links from '../links/ui.ts';
import upgrade from '../upgrade/ui.ts';
import tokens from '../tokens/ui.ts';
import oidc from '../oidc/ui.ts';
import git from '../git/ui.ts';
import updates from '../updates/ui.ts';
import forks from '../forks/ui.ts';
import adopt from '../adopt/ui.ts';
import promotion from '../promotion/ui.ts';

export const pluginPages = [
  sites,
  registry,
  storage,
  block,
  files,
  firewall,
  servers,
  secrets,
  logs,
  accounts,
  backups,
  notifications,
  tasks,
  checks,
  capacity,
  metal,
  packages,
  links,
  upgrade,
  tokens,
  oidc,
  git,
  updates,
  forks,
  adopt,
  promotion,
] as const;
