/** The chain's two warnings for values that the previous environment never ran. */
import { equalLeaves, type LeafValue } from '../../../crdt/document/leaves.ts';
import { hex, unhex } from '../../../crdt/ids.ts';
import { count, firstOf, withMore } from '../../../crdt/listed.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, sessionOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { previousName, previousOf } from '../chain.ts';
import { formatField } from '../format.ts';
import { digestOf } from '../model/change.ts';
import { fieldRows } from '../model/display.ts';
import { snapshotOf, where, type Fields, renamedPath } from '../model/fields.ts';
import { ledgerOf, siteNames } from '../model/ledger.ts';
import { ownerOf, travels } from '../model/paths.ts';
import { withoutApiSites } from '../model/sites.ts';
import { recentEdits, writesOf } from '../operations/past-writes.ts';
import { rolloutFields, servicesOf } from '../operations/states.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { localFields, localImagePaths } from '../model/images.ts';

const ticketLifeMs = 10 * 60_000;
const linesMax = 20;

/** Returns the fields whose new values neither the previous environment nor this one has had. */
export function untestedIn(
  node: NodeApi,
  fields: Fields,
  sites = ledgerOf(node.envView()).sites,
): Fields {
  if (previousName(node) === null) return new Map();
  const all = where(
    withoutApiSites(node.envView(), fields),
    (path, [from, to]) =>
      travels(path) &&
      !equalLeaves(from, to) &&
      (path === ownerOf(path) || fields.get(ownerOf(path))?.[1] !== null),
  );
  const previous = previousOf(node);
  if (previous === null) return neverHad(node, all);
  const names = siteNames(node.envView(), previous.envView(), sites);
  const there = localFields(previous.envView(), all, names);
  const imagePaths = localImagePaths(previous.envView(), all);
  const unknown = neverHad(previous, there);
  const rolling = rolloutFields(previous);
  const current = snapshotOf(previous.envView());
  const untested = where(all, (own, [, to]) => {
    const path = renamedPath(imagePaths(own)[0]!, names);
    if (equalLeaves(current.get(path) ?? null, to)) return rolling.get(path) === 'failed';
    const published = ledgerOf(previous.envView()).active.findLast(
      ({ change }) => change.fields.has(path) && equalLeaves(change.fields.get(path)![1], to),
    );
    return unknown.has(path) || published?.failed?.includes(path) === true;
  });
  return neverHad(node, untested);
}

function neverHad(node: NodeApi, fields: Fields): Fields {
  const view = node.envView();
  const open = new Map(fields);
  const strike = (valueOf: (path: string) => LeafValue | undefined): void => {
    for (const [path, [, to]] of open) {
      const value = valueOf(path);
      if (value !== undefined && equalLeaves(value, to)) open.delete(path);
    }
  };
  strike((path) => snapshotOf(view).get(path) ?? null);
  const { active, sites } = ledgerOf(view);
  for (const { change, kept } of open.size === 0 ? [] : active) {
    const own = localFields(view, change.fields, sites);
    strike((path) => (kept.includes(path) ? undefined : own.get(path)?.[1]));
  }
  for (const edit of recentEdits(node)) {
    if (open.size === 0) break;
    const writes = writesOf(node, edit);
    // A field that an object was created without has been unset before.
    strike((path) =>
      writes.has(path) || writes.get(ownerOf(path)) !== true ? writes.get(path) : null,
    );
  }
  return open;
}

/**
 * Throws UNTESTED_CHANGE twice before it lets untested fields through. Each error carries a ticket for the next call,
 * and the second ticket is only issued against the first. Returns a suffix for the edit's message.
 */
export function confirmUntested(context: OperationContext, untested: Fields): string {
  if (untested.size === 0) return '';
  const node = nodeOf(context);
  const { env } = node;
  const { operator } = sessionOf(context, 'changing the configuration');
  const subject = digestOf([node.clusterId, operator, env, [...untested]]);
  const { overrideTicket = '', overrideEnv } = context.editing ?? {};
  const confirmed = stepOf(context, subject, overrideTicket);
  const previous = previousName(node);
  const what = `${count(untested.size, 'field')} that did not run successfully in ${previous}`;
  if (confirmed === 2 && overrideEnv === env) {
    node.emit({
      kind: 'chain.override',
      severity: 'warn',
      text: `${operator} confirmed both warnings about ${what}`,
    });
    return ` (not tested in ${previous}; both warnings confirmed)`;
  }
  const step = confirmed === 0 ? 1 : 2;
  const services = firstOf(servicesOf(node.envView(), untested));
  const warning =
    step === 1
      ? `this changes ${what}`
      : `${env} will be the first environment to run this${services && `, and it affects ${services}`}`;
  const lines = step === 1 ? withMore(fieldRows(untested).fields.map(formatField), linesMax) : [];
  const expiresMs = context.clock.wallMs() + ticketLifeMs;
  const signature = hex(node.signAsHost(ticketBytes(subject, step, expiresMs)));
  const ticket = [step, expiresMs, node.self.node, signature].join('.');
  throw new ClusterError('UNTESTED_CHANGE', { env, previous, step, warning, lines, ticket });
}

/** Returns the step that a ticket was issued for, or 0 if it has expired or is for something else. */
function stepOf(context: OperationContext, subject: string, ticket: string): number {
  const [step, expiresMs, signer = '', signed = ''] = ticket.split('.');
  const [key, signature] = [unhex(signer), unhex(signed)];
  const isValid =
    key !== null &&
    signature !== null &&
    Number(expiresMs) > context.clock.wallMs() &&
    nodeOf(context)
      .allHosts()
      .some(({ node }) => node === signer) &&
    systemCrypto.verify(key, ticketBytes(subject, Number(step), Number(expiresMs)), signature);
  return isValid ? Number(step) : 0;
}

function ticketBytes(subject: string, step: number, expiresMs: number): Uint8Array {
  return Buffer.from(`trellis chain warning ${subject} ${step} ${expiresMs}`);
}
