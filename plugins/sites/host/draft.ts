/** Generates one complete set of haproxy configuration files and the fingerprint that identifies it. No side effects. */
import type { DesiredSite } from '../schema/desired.ts';
import { listenedPorts, renderConfig, type ConfigInput } from './config.ts';
import { routeMaps } from './frontends.ts';
import type { Files } from './generations.ts';
import { backendOf, digest, files } from './labels.ts';
import { withClientTls } from './relay.ts';
import { secureFiles } from './tls-files.ts';

export interface DraftInput extends ConfigInput {
  /**
   * A fingerprint of the haproxy binary and of the files that the administrator's own configuration refers to. A change
   * triggers a reload, which reads them again.
   */
  readonly program: string;
}

/** The fingerprint of a configuration. The running haproxy reports it, so the daemon does not need to store it. */
export interface Fingerprint {
  /** A hash of everything that can only be changed by a reload. */
  readonly structure: string;
  /** A hash of the certificates and their map files. */
  readonly content: string;
  /** The ports on which haproxy listens for Trellis sites. */
  readonly ports: readonly number[];
}

export function computeFingerprint(input: DraftInput): Fingerprint {
  const { balancer, secure, machine, program } = input;
  const text = renderConfig(input, null);
  return {
    structure: digest(JSON.stringify([text, routeMaps(balancer.sites), secure.first, program])),
    content: digest(JSON.stringify(secureFiles(secure))),
    ports: listenedPorts(balancer.sites).filter((port) => !machine.taken.has(port)),
  };
}

export function draftFiles(input: DraftInput, { structure, content, ports }: Fingerprint): Files {
  const description = `trellis/${structure}/${content}/${ports.join(',')}`;
  return {
    [files.config]: renderConfig(input, description),
    ...(input.machine.caPem === undefined ? {} : { [files.clusterCa]: input.machine.caPem }),
    ...routeMaps(input.balancer.sites),
    ...secureFiles(input.secure),
  };
}

export function parseFingerprint(description: string): Fingerprint {
  const [, structure = '', content = '', ports = ''] = description.split('/');
  return { structure, content, ports: ports === '' ? [] : ports.split(',').map(Number) };
}

interface BlamedSite {
  readonly site: DesiredSite;
  readonly reason: string;
  /**
   * The rejection reason as shown to read-only users and on status displays. It never quotes the site's custom haproxy
   * lines, because they may contain passwords.
   */
  readonly publicReason: string;
}

/**
 * Finds the site whose backend a haproxy error refers to, and rewrites the message to point at the offending line.
 * Returns null if the error is not about a site.
 */
export function blamedSite(
  message: string,
  config: string,
  sites: readonly DesiredSite[],
): BlamedSite | null {
  const number = Number(/haproxy\.cfg:(\d+)/.exec(message)?.[1] ?? 0);
  const lines = config.split('\n').slice(0, number);
  const [, backend] = lines.findLast((line) => /^\S/.test(line))?.split(' ') ?? [];
  const site = sites.find(
    ({ name, include }) =>
      include.length > 0 &&
      (backendOf(name) === backend || message.includes(`'${backendOf(name)}'`)),
  );
  if (site === undefined) return null;
  const refused = lines.at(-1)?.trim();
  const line = site.include.find((one) => one === refused || withClientTls(one) === refused);
  const words = message.replace(/^(parsing )?\[haproxy\.cfg:\d+\] ?:? */, '').slice(0, 300);
  const place = line === undefined ? '' : `rule ${site.include.indexOf(line) + 1}: `;
  return {
    site,
    reason: line === undefined ? words : `\`${line}\`: ${words}`,
    publicReason: place + words.replace(/['"<`].*/s, '…'),
  };
}
