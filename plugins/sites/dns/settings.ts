/** Checks the effect of `trellis env set` on the DNS records of sites. */
import { refuse } from '../../../daemon/base/errors.ts';
import type { SiteSettings } from '../schema/site.ts';
import { recordsSecretOf } from '../service.ts';

/** Returns the warnings about a change of the settings. Throws CONFLICT if records would lack credentials. */
export function reviewDnsSettings(before: SiteSettings, after: SiteSettings): readonly string[] {
  const [wasOn, isOn] = [before.dnsRecords === 'on', after.dnsRecords === 'on'];
  const lacksSecret = isOn && recordsSecretOf(after) === undefined;
  if (lacksSecret && !wasOn)
    refuse(
      "dns.records needs your DNS provider's credentials",
      'store them with `trellis secret put dns FILE`, and run `trellis env set dns.secret dns`',
    );
  if (lacksSecret && recordsSecretOf(before) !== undefined)
    refuse('dns.records uses this secret', 'run `trellis env set dns.records off` first');
  return wasOn && !isOn
    ? ['the DNS records of sites stay as they are, and no longer follow the load balancers']
    : [];
}
