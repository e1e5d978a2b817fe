/** Builds the API rows for certificates. */
import { balancerTopic } from '../schema/balancer-fact.ts';
import { certificateId, certificateName, isOrdered } from '../schema/certificate-id.ts';
import type { SiteSettings } from '../schema/site.ts';
import { orderDueMs } from '../certificates/schedule.ts';
import {
  matchesSettings,
  needsOf,
  reportsOf,
  certificateStatuses,
} from '../certificates/status.ts';
import type { NodeOfSites, CertificateStatus } from '../certificates/status.ts';
import type { CertificateRow } from './site-answers.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

const beingOrdered = 'the certificate is being ordered';

export function certificateRows(
  node: NodeOfSites,
  nowMs: number,
): ReadonlyMap<string, CertificateRow> {
  const settings = node.envView().siteSettings ?? {};
  return new Map(
    [...certificateStatuses(node)].map(([id, one]) => [id, rowOf(one, settings, nowMs)]),
  );
}

function rowOf(status: CertificateStatus, settings: SiteSettings, nowMs: number): CertificateRow {
  const { id, need, best, holders } = status;
  const iso = (ms: number | undefined): string | null =>
    ms === undefined ? null : new Date(ms).toISOString();
  return {
    name: certificateName(id),
    kind: isOrdered(id) ? 'acme' : 'uploaded',
    ...(isOrdered(id) ? orderedState(status, nowMs) : uploadedState(status, settings, nowMs)),
    names: isOrdered(id) ? [certificateName(id)] : (best?.names ?? []),
    sites: need?.sites ?? [],
    issuer: best?.issuer ?? null,
    from: iso(best?.fromMs),
    until: iso(best?.untilMs),
    next: isOrdered(id) ? iso(Math.max(nowMs, orderDueMs(status, settings))) : null,
    hosts: holders.map(({ name }) => name).toSorted(),
  };
}

type State = Pick<CertificateRow, 'state' | 'reason'>;

function orderedState({ best, last }: CertificateStatus, nowMs: number): State {
  const reason = last?.reason ?? null;
  if (best !== null && best.untilMs <= nowMs) return { state: 'expired', reason };
  if (last !== null && last.state !== 'waiting') return { state: 'failing', reason };
  return best === null
    ? { state: 'waiting', reason: reason ?? beingOrdered }
    : { state: 'valid', reason };
}

function uploadedState({ best }: CertificateStatus, settings: SiteSettings, nowMs: number): State {
  if (best === null) return { state: 'missing', reason: 'no reachable host has the certificate' };
  if (!matchesSettings(best, settings))
    return {
      state: 'missing',
      reason:
        'no reachable host has the uploaded certificate, and a different one with the same name is in use',
    };
  return { state: best.untilMs <= nowMs ? 'expired' : 'valid', reason: null };
}

/**
 * Whether there is no reason to keep waiting: the certificate is active on every reachable load balancer, or is known
 * to be delayed.
 */
export function isSettled(node: NodeApi, row: CertificateRow | null): boolean {
  if (row === null) return true;
  if (row.state !== 'valid') return row.kind === 'acme' && row.reason !== beingOrdered;
  const id = row.kind === 'acme' ? certificateId('acme', row.name) : certificateId(row.name, '');
  const needed = needsOf(node.committedPlan()?.inputs).get(id)?.hosts ?? [];
  const stamps = new Map(reportsOf(node).map(({ host, fact }) => [host.id, fact.stamp]));
  return node
    .hosts()
    .filter((host) => needed.includes(host.id) && host.liveness === 'alive')
    .every(
      (host) =>
        row.hosts.includes(host.name) &&
        node.fact(balancerTopic, host.node)?.value.certificates === stamps.get(host.id),
    );
}
