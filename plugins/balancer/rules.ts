/** Variables that the rules of a request share, and ACLs of any length. Pure. */

export const host = 'txn.trellis_host';
/** Name of the site's backend. */
export const site = 'txn.trellis_site';
export const client = 'txn.trellis_client';
export const isOurs = `{ var(${site}) -m found }`;

/** haproxy takes 64 words in a line. */
const wordsInLineMax = 40;

/** Lines of one name add up. */
export function aclLines(head: string, patterns: readonly string[]): readonly string[] {
  const lines: string[] = [];
  for (let from = 0; from < patterns.length; from += wordsInLineMax)
    lines.push(`acl ${head} ${patterns.slice(from, from + wordsInLineMax).join(' ')}`);
  return lines;
}
