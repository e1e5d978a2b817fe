/**
 * Checks where a domain points before ordering a certificate, because certificate authorities limit failed validations.
 * A Trellis load balancer identifies itself by answering a test challenge. Requests from inside the network may fail
 * behind a router, so only a wrong response blocks the order, not a missing one.
 */
import { randomBytes } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { get } from 'node:http';
import { isAddressName } from '../../../crdt/addresses/site-name.ts';
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import type { Timers } from '../../timers.ts';

export interface DomainCheck {
  /** Why the certificate authority would fail to validate the domain, or null if no problem was found. */
  readonly obstacle: string | null;
  /** A message that says which servers did not respond to this host's domain check, or null if all responded. */
  readonly doubt: string | null;
}

const askMsMax = 3_000;
const addressesMax = 20;
const answerCharsMax = 200;

/**
 * Resolves a domain through DNS, bypassing /etc/hosts, where Trellis maps the domain to a load balancer. Returns null
 * if no name server responds.
 */
export async function addressesOf(domain: string): Promise<readonly string[] | null> {
  if (isAddressName(domain)) return [domain];
  const resolver = new Resolver({ timeout: askMsMax / 2, tries: 1 });
  const servers = upstreamServers();
  if (servers.length > 0) resolver.setServers(servers);
  const found = await Promise.all(
    [resolver.resolve6(domain), resolver.resolve4(domain)].map((asked) =>
      asked.catch((error: NodeJS.ErrnoException) =>
        error.code === 'ENOTFOUND' || error.code === 'ENODATA' ? [] : null,
      ),
    ),
  );
  const addresses = found.flatMap((some) => some ?? []).slice(0, addressesMax);
  return addresses.length === 0 && found.includes(null) ? null : addresses;
}

/**
 * Checks whether an HTTP challenge for a domain can succeed. `hasProxy` means that a proxy in front of the load
 * balancers may redirect to them. Never throws.
 */
export async function checkDomain(
  domain: string,
  { thumbprint, hasProxy }: { readonly thumbprint: string; readonly hasProxy: boolean },
  timers: Timers,
): Promise<DomainCheck> {
  const addresses = await addressesOf(domain);
  if (addresses === null)
    return { obstacle: null, doubt: 'no name server responds from this host' };
  if (addresses.length === 0)
    return { obstacle: `${domain} has no DNS address record yet`, doubt: null };
  const token = `trellis-${randomBytes(8).toString('hex')}`;
  const answers = await Promise.all(
    addresses.map((address) => requestChallenge(address, domain, token, timers.timeout(askMsMax))),
  );
  const isOther = (answer: ChallengeResponse | null): boolean =>
    answer !== null &&
    answer.text.trim() !== `${token}.${thumbprint}` &&
    !(hasProxy && answer.status >= 300 && answer.status < 400);
  const wrong = addresses.filter((_, at) => isOther(answers[at] ?? null));
  const silent = addresses.filter((_, at) => answers[at] === null);
  return {
    obstacle:
      wrong.length === 0
        ? null
        : `${domain} resolves to ${wrong.join(', ')}, where a server other than the site's load balancer responds`,
    doubt:
      silent.length === 0
        ? null
        : `no response from ${silent.join(', ')} on port 80 when checked from this host`,
  };
}

interface ChallengeResponse {
  readonly status: number;
  readonly text: string;
}

/** Requests the test challenge from one address. Returns null if there is no response. */
function requestChallenge(
  address: string,
  domain: string,
  token: string,
  signal: AbortSignal,
): Promise<ChallengeResponse | null> {
  return new Promise((resolve) => {
    const path = `/.well-known/acme-challenge/${token}`;
    get({ host: address, path, headers: { host: domain }, agent: false, signal }, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (part: string) => {
        text += part;
        if (text.length > answerCharsMax) response.destroy();
      });
      response.on('close', () => resolve({ status: response.statusCode ?? 0, text }));
    }).on('error', () => resolve(null));
  });
}

/**
 * The files to search for name servers: the host's resolv.conf, followed by those in which stub resolvers list their
 * upstream servers.
 */
const resolverFiles = [
  '/etc/resolv.conf',
  '/run/systemd/resolve/resolv.conf',
  '/run/NetworkManager/no-stub-resolv.conf',
  '/run/dnsmasq/resolv.conf',
];

/**
 * Finds the upstream DNS servers. Local stub resolvers such as systemd-resolved and dnsmasq must be bypassed because
 * they answer from /etc/hosts, where Trellis lists every site.
 * Returns an empty list if none are known.
 */
export function upstreamServers(files: readonly string[] = resolverFiles): readonly string[] {
  for (const file of files.filter((path) => existsSync(path))) {
    const servers = [...readFileSync(file, 'utf8').matchAll(/^\s*nameserver\s+(\S+)/gm)]
      .map(([, server = '']) => server)
      .filter((server) => isIP(server) !== 0 && !/^127\.|^::1$|%/.test(server));
    if (servers.length > 0) return servers;
  }
  return [];
}
