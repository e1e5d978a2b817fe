/** Implements `link add`, `allow`, `ls` and `rm`. */
import { isIPv6 } from 'node:net';
import type { LeafValue } from '../../crdt/document/leaves.ts';
import { refuse, invalid } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import type { LinkChanged, OutgoingLink } from './answers.ts';
import { findEndpoint } from './client.ts';
import commands from './commands.ts';
import { incomingLinks, incomingPrefix, outgoingLinks, outgoingPrefix } from './settings.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { editDocument, tryDocument } from '../../daemon/operations/edit-document.ts';
import { assertCanActIn, assertLatest } from '../../daemon/operations/environments/access.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { notFound } from '../../daemon/base/only-match.ts';

/** The limit for each direction. */
const linksMax = 32;

export const linkOperations: readonly Operation[] = [
  handle(commands['link add'], async (context, given) => {
    const node = nodeOf(context, given);
    const { name, cluster } = given;
    assertLatest(node, 'add a link');
    if (node.environments().includes(name))
      refuse(`this cluster has an environment named ${name}`, 'choose another name');
    checkNew(node, given, outgoingLinks(node), incomingLinks(node));
    const addresses = given.addresses.map(parseAddress);
    await findEndpoint(context, { name, cluster, addresses });
    return {
      ...(await save(context, given, `add link ${name}`, outgoingPrefix, [cluster, ...addresses])),
      summary: `Added link ${name}. If that cluster has not allowed it yet, run this there:\n  trellis link allow ${node.env} ${node.clusterId}`,
    };
  }),
  handle(commands['link allow'], async (context, given) => {
    const node = nodeOf(context);
    const { name, cluster, env = node.env } = given;
    assertLatest(node, 'allow a link');
    assertCanActIn(node, env);
    checkNew(node, given, incomingLinks(node), outgoingLinks(node));
    return {
      ...(await save(context, given, `allow link ${name}`, incomingPrefix, [cluster, env])),
      summary: `${name} can now read the published changes of ${env}.`,
    };
  }),
  handle(commands['link ls'], (context, given) => {
    const node = nodeOf(context, given);
    return {
      cluster: node.clusterId,
      outgoing: outgoingLinks(node),
      incoming: incomingLinks(node),
    };
  }),
  handle(commands['link rm'], async (context, given) => {
    const node = nodeOf(context, given);
    const { name } = given;
    const prefix = [outgoingPrefix, incomingPrefix].find(
      (one) => node.reader('cluster').leaf('settings', one + name) !== null,
    );
    assertLatest(node, 'remove a link');
    if (prefix === undefined) throw notFound('link', name);
    const saved = await save(context, given, `remove link ${name}`, prefix, null);
    return { ...saved, summary: `Removed link ${name}.` };
  }),
];

/** Returns an address as HOST:PORT. Throws INVALID. */
export function parseAddress(text: string): string {
  const host = isIPv6(text) ? `[${text}]` : text;
  const address = /:\d+$/.test(host) ? host : `${host}:8443`;
  if (/^[\w.:[\]-]+$/.test(address) && URL.canParse(`https://${address}`)) return address;
  throw invalid(`invalid address ${JSON.stringify(text)}: expected HOST or HOST:PORT`);
}

type Named = Pick<OutgoingLink, 'name' | 'cluster'>;

function checkNew(
  node: NodeApi,
  { name, cluster }: Named,
  same: readonly Named[],
  opposite: readonly Named[],
): void {
  if (cluster === node.clusterId)
    refuse(
      `${cluster} is the ID of this cluster`,
      'run `trellis link ls` in the other cluster to see its ID',
    );
  const reverse = opposite.find((one) => one.cluster === cluster);
  if (reverse !== undefined)
    refuse(
      'two clusters cannot be linked in both directions',
      `to reverse the link, run \`trellis link rm ${reverse.name}\` first`,
    );
  if ([...same, ...opposite].some((one) => one.name === name && one.cluster !== cluster))
    refuse(
      `link ${name} already exists for another cluster`,
      `choose another name, or run \`trellis link rm ${name}\``,
    );
  if (same.filter((one) => one.name !== name).length >= linksMax)
    refuse(
      `a cluster can have at most ${linksMax} links in each direction`,
      'remove one with `trellis link rm`',
    );
}

async function save(
  context: OperationContext,
  { name, dryRun }: { readonly name: string; readonly dryRun: boolean },
  message: string,
  prefix: string,
  value: LeafValue,
): Promise<Omit<LinkChanged, 'summary'>> {
  const edit = { message, puts: [{ object: 'settings', pointer: prefix + name, value }] } as const;
  if (!dryRun) return editDocument(context, edit, 'cluster');
  const receipt = tryDocument(context, edit, 'cluster');
  return { ...receipt, dryRun, plan: receipt.changed === 0 ? [] : [message] };
}
