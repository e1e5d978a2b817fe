/** All files of one generation, and what tells it from another. Pure. */
import type { DesiredSite } from '../balancer-api.ts';
import { listenedPorts, renderConfig } from './config.ts';
import type { ConfigInput } from './config.ts';
import { routeMaps } from './frontends.ts';
import type { Files } from './generations.ts';
import { backendOf, digest, files } from './labels.ts';
import { withClientTls } from './relay.ts';
import { secureFiles } from './secure-parts.ts';
import type { SecureParts } from './secure-parts.ts';

export interface DraftInput extends Omit<ConfigInput, 'hasDefaultCertificate'> {
  readonly secure: SecureParts;
  /** Changes with the program on disk and with the files that an adopted configuration names: a reload reads them again. */
  readonly program: string;
}

/** A running haproxy tells this of itself, so that nothing has to be remembered of it. */
export interface Mark {
  /** Another one takes a reload. */
  readonly structure: string;
  /** Of certificates and their maps. */
  readonly content: string;
  /** On which it listens for our sites. */
  readonly ports: readonly number[];
}

export function markOf(input: DraftInput): Mark {
  const { balancer, secure, ground, program } = input;
  const text = renderConfig(configInput(input), null);
  return {
    structure: digest(JSON.stringify([text, routeMaps(balancer.sites), secure.first, program])),
    content: digest(JSON.stringify(secureFiles(secure))),
    ports: listenedPorts(balancer.sites).filter((port) => !ground.taken.has(port)),
  };
}

export function draftFiles(input: DraftInput, { structure, content, ports }: Mark): Files {
  const description = `trellis/${structure}/${content}/${ports.join(',')}`;
  return {
    [files.config]: renderConfig(configInput(input), description),
    ...routeMaps(input.balancer.sites),
    ...secureFiles(input.secure),
  };
}

export function readMark(description: string): Mark {
  const [, structure = '', content = '', ports = ''] = description.split('/');
  return { structure, content, ports: ports === '' ? [] : ports.split(',').map(Number) };
}

function configInput(input: DraftInput): ConfigInput {
  return { ...input, hasDefaultCertificate: input.secure.first !== null };
}

interface BlamedSite {
  readonly site: DesiredSite;
  readonly reason: string;
  /** For findings, which viewers and displays see: quotes nothing of the lines, which may hold passwords. */
  readonly publicReason: string;
}

/** The site whose backend a message of haproxy is about, with the message in words that people can place. Null: it is about none. */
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
