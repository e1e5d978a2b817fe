/**
 * Describes where a site's name resolves and which DNS records to set. Use only type imports, because the CLI and the
 * web UI load this file too.
 */
import type { NameInDns } from './site-answers.ts';

export function dnsWords({ name, leadsTo, isRight, records }: NameInDns): string {
  if (isRight) return `${name} leads to ${leadsTo?.join(', ')}`;
  const now =
    leadsTo === null
      ? `No name server answers here for ${name}`
      : leadsTo.length === 0
        ? `${name} leads nowhere yet`
        : `${name} leads to ${leadsTo.join(', ')}, which is not known as the address of its balancers`;
  if (records.length === 0) return now;
  const behind = records.filter(({ isPrivate }) => isPrivate).map(({ host }) => host);
  const more =
    behind.length === 0
      ? ''
      : `; for visitors from the internet take the public address of ${behind.join(', ')} instead`;
  return `${now}. Records to set: ${records.map(({ type, value }) => `${type} ${value}`).join(', ')}${more}`;
}
