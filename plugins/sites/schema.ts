/** Adds sites and their environment-wide settings to the configuration. */
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { checkSites } from './schema/check-sites.ts';
import { siteKind, sitesLevel } from './schema/kind.ts';
import { siteProblems } from './schema/site-errors.ts';
import { readSiteSettings } from './schema/site-settings.ts';
import type { SiteSettings } from './schema/site.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The environment's site settings. Omitted if none are set. */
    readonly siteSettings?: SiteSettings;
  }
}

export default defineSchema({
  kinds: { site: siteKind },
  settings: {
    level: sitesLevel,
    privileges: {
      '/acme/directory': 'none',
      '/acme/dnsHook': 'acme.dnsHook runs a program as root',
      '/acme/dnsSecret': 'acme.dnsSecret gives variables to a program that runs as root',
      '/acme/email': 'none',
      '/acme/profile': 'none',
      '/certificates': 'none',
      '/dns/records': "dns.records lets sites create records in the DNS provider's zones",
      '/dns/secret': "dns.secret gives load balancers access to the DNS provider's zones",
      '/dns/ttl': "dns.ttl changes records in the DNS provider's zones",
      '/lb/adopted': {
        what: 'haproxy runs as root with the adopted file',
        isRemovalHarmless: true,
      },
      '/lb/trust': 'none',
    },
    read: (leaves) => {
      const siteSettings = readSiteSettings(leaves);
      return siteSettings === undefined ? {} : { siteSettings };
    },
  },
  problems: siteProblems,
  checkFile: checkSites,
});
