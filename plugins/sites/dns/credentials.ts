/** Selects a built-in DNS provider by the variable names in a secret. The names are those of lego and Traefik. */
import { isIPv6 } from 'node:net';

export interface ApiCredentials {
  readonly provider: 'Cloudflare' | 'Hetzner' | 'DigitalOcean';
  readonly token: string;
  /** The token that looks up zones, which Cloudflare users may keep separate. */
  readonly zoneToken: string;
}

export interface TsigCredentials {
  readonly provider: 'RFC 2136';
  readonly host: string;
  readonly port: number;
  /** ALGORITHM:NAME */
  readonly key: string;
  readonly token: string;
}

export type DnsCredentials = ApiCredentials | TsigCredentials;
type Variables = Readonly<Record<string, string>>;
type Parsed = DnsCredentials | { readonly fault: string; readonly isUnrecognized?: true };

const selectors = {
  CF_DNS_API_TOKEN: 'Cloudflare',
  HETZNER_API_TOKEN: 'Hetzner',
  DO_AUTH_TOKEN: 'DigitalOcean',
  RFC2136_NAMESERVER: 'RFC 2136',
} as const;

/** Returns the credentials, or says why they are invalid without quoting a value. */
export function parseDnsCredentials(given: Variables): Parsed {
  const variables: Record<string, string> = {};
  for (const [name, value] of Object.entries(given))
    if (value !== '')
      variables[name.replace(/^CLOUDFLARE_/, 'CF_').replace(/^DNSUPDATE_/, 'RFC2136_')] = value;
  const [first, second] = Object.entries(selectors).filter(([name]) => name in variables);
  const names = Object.keys(selectors).join(', ');
  if (first === undefined) return { fault: `it sets none of ${names}`, isUnrecognized: true };
  const [name, provider] = first;
  if (second !== undefined) return { fault: `it is for both ${provider} and ${second[1]}` };
  if (provider === 'RFC 2136') return parseTsig(variables);
  const token = variables[name]!;
  const zoneToken = (provider === 'Cloudflare' && variables['CF_ZONE_API_TOKEN']) || token;
  if (/^[!-~]+$/.test(token + zoneToken)) return { provider, token, zoneToken };
  return { fault: 'its token contains a space or another invalid character' };
}

/** The values become part of the input of nsupdate, so each must be a single word. */
function parseTsig(variables: Variables): Parsed {
  const { RFC2136_NAMESERVER: server = '', RFC2136_TSIG_KEY: name = '' } = variables;
  const { RFC2136_TSIG_SECRET: token = '', RFC2136_TSIG_ALGORITHM: hmac = 'hmac-sha1' } = variables;
  const address = isIPv6(server) ? `[${server}]` : server;
  const [, ipv6, host = ipv6, port = 53] =
    /^(?:\[([\da-f:.]+)\]|(\w[\w.-]*))(?::([1-9]\d*))?$/i.exec(address) ?? [];
  const [, algorithm] = /^(hmac-sha(?:1|224|256|384|512))\.?$/.exec(hmac.toLowerCase()) ?? [];
  if (host === undefined || Number(port) > 65_535)
    return { fault: 'RFC2136_NAMESERVER must be HOST or HOST:PORT' };
  if (!/^\w[\w.-]*$/.test(name)) return { fault: 'RFC2136_TSIG_KEY must be the name of the key' };
  if (token === '' || Buffer.from(token, 'base64').toString('base64') !== token)
    return { fault: 'RFC2136_TSIG_SECRET must be the key in Base64' };
  if (algorithm === undefined)
    return { fault: 'RFC2136_TSIG_ALGORITHM must be an algorithm such as hmac-sha256' };
  return { provider: 'RFC 2136', host, port: Number(port), key: `${algorithm}:${name}`, token };
}
