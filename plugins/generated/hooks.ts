/** Generated from `plugins/list.ts` by `npm run generate`. */
import sites from '../sites/hooks.ts';
import storage from '../storage/hooks.ts';
import files from '../files/hooks.ts';
import firewall from '../firewall/hooks.ts';
import secrets from '../secrets/hooks.ts';

export const operationHooks = [
  sites,
  storage,
  files,
  firewall,
  secrets,
] as const;
