/** Generated from `plugins/list.ts` by `npm run generate`. */
import names from '../names/daemon.ts';
import sites from '../sites/daemon.ts';
import storage from '../storage/daemon.ts';
import files from '../files/daemon.ts';
import firewall from '../firewall/daemon.ts';
import reboots from '../reboots/daemon.ts';
import secrets from '../secrets/daemon.ts';

export const daemonPlugins = [
  names,
  sites,
  storage,
  files,
  firewall,
  reboots,
  secrets,
] as const;
