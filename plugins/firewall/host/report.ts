/**
 * Builds the report for `trellis firewall show`: each port on this host, who may connect to it, and why. No side
 * effects.
 */
import { portRangeText, hasPort } from '../schema/settings.ts';
import type { DesiredFirewall } from '../schema/desired.ts';
import type { Opening } from './files.ts';
import type { Callee, Policy, Rule, HostState } from './policy.ts';
import type { Counted, Counts } from './counters.ts';
import type { FirewallRow, RefusedRow } from './report-types.ts';
import { filterOf, type Attempt } from './verdict.ts';
import { unmanagedListeners, rangeOf } from './allowlist.ts';
import type { AllowlistEntry, Listener, Allowlist } from './allowlist.ts';
import { tunnelPort } from '../../../crdt/addresses/tunnel-address.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

export interface ReportInput {
  readonly desired: DesiredFirewall;
  readonly policy: Policy;
  readonly local: HostState;
  readonly allowlist: Allowlist;
  /** False if no table is loaded, so that all ports are open to everyone. */
  readonly isClosing: boolean;
  readonly taken: readonly Listener[];
  readonly listeners: readonly Listener[];
  readonly opened: readonly Opening[];
  readonly counts?: Counts;
}

const everybody = ['everybody'];
const refusedRowsMax = 50;

export function rowsOf(found: ReportInput): readonly FirewallRow[] {
  const counted = countedOf(found);
  const { tunnel } = found.policy;
  // A port has a rule for both the advertised and the tunnel address, and is listed once.
  const isListed = ({ at, desired }: Rule): boolean =>
    (at === tunnel?.address) === (desired.kind === 'number' && tunnel?.isRequired === true);
  return [
    ...neverClosedRows(found),
    ...found.policy.rules.filter(isListed).map((rule) => counted(ruleRow(rule, found))),
    ...(found.allowlist ?? []).map((entry) => counted(allowlistRow(entry, found))),
    ...listenerRows(found).map(counted),
  ].toSorted((a, b) => Number.parseInt(a.port) - Number.parseInt(b.port));
}

function neverClosedRows({ policy, local }: ReportInput): readonly FirewallRow[] {
  const row = (port: string, owner: string): FirewallRow => ({
    kind: 'never-closed',
    port,
    from: everybody,
    askedBy: `${owner}, never closed`,
  });
  return [
    ...policy.neverClosed.map((port) =>
      row(`${port}/tcp`, local.sshPorts.includes(port) || port === 22 ? 'SSH' : 'Trellis'),
    ),
    ...(policy.tunnel === undefined ? [] : [row(`${tunnelPort}/udp`, 'Trellis')]),
  ];
}

function ruleRow(rule: Rule, { desired, policy, opened, isClosing }: ReportInput): FirewallRow {
  const { protocol, port, at, from } = rule;
  const isExempt = protocol === 'tcp' && policy.neverClosed.includes(port);
  const tools = opened.filter((one) => protocol === 'tcp' && one.port === port);
  const hosts = new Set(desired.groups[from?.group ?? 0]);
  const names =
    from?.group === 0
      ? ['members']
      : desired.members.flatMap(({ host, name }) => (hosts.has(host) ? [name] : [])).toSorted();
  return {
    kind: rule.desired.kind,
    port: `${port}/${protocol}`,
    ...(at === null ? {} : { at }),
    // The load balancer enforces a site's allowlist itself, and makes no exception for cluster members.
    from:
      from !== null && from.networks.length > 0 && rule.desired.kind === 'site'
        ? from.networks
        : from === null || isExempt || !isClosing
          ? everybody
          : [...names, ...from.networks],
    askedBy: [rule.desired.askedBy, ...tools.map(({ tool }) => `opened in ${tool}`)].join('; '),
  };
}

function allowlistRow(entry: AllowlistEntry, { desired, taken, policy }: ReportInput): FirewallRow {
  const port = portRangeText(entry);
  const declared = desired.hostPorts.find((one) => portRangeText(one) === port);
  const listener = taken.find((one) => portRangeText(rangeOf(one)) === port);
  const from = entry.from ?? everybody;
  if (declared === undefined)
    return { kind: 'taken-over', port, from, askedBy: `taken over: ${programOf(listener)}` };
  const isOnePort = entry.protocol === 'tcp' && entry.first === entry.last;
  const row = { kind: 'allowed', port, from, askedBy: declared.askedBy } as const;
  if (isOnePort && policy.neverClosed.includes(entry.first))
    return { ...row, from: everybody, askedBy: `${row.askedBy}, has no effect` };
  return declared.from === false ? { ...row, askedBy: `${row.askedBy}, not confirmed yet` } : row;
}

function listenerRows({
  listeners,
  policy,
  allowlist,
  desired,
}: ReportInput): readonly FirewallRow[] {
  return unmanagedListeners(listeners, policy)
    .filter((one) => !(allowlist ?? []).some((entry) => hasPort(entry, one)))
    .map((one) => {
      const port = portRangeText(rangeOf(one));
      const declared = desired.hostPorts.find((word) => portRangeText(word) === port);
      const askedBy = `not managed by Trellis: ${programOf(one)}`;
      if (allowlist === null)
        return { kind: 'foreign', port, from: everybody, askedBy: `${askedBy}, left open` };
      const why = declared?.askedBy ?? 'not allowed';
      return { kind: 'closed', port, from: [], askedBy: `${askedBy}, ${why}` };
    });
}

function programOf(listener: Listener | undefined): string {
  const program = listener?.program ?? '';
  if (program === 'docker-proxy' || program === 'dockerd') return 'a port published by Docker';
  return program === '' ? 'another program' : program;
}

/** Returns a function that adds counters to a row. Rows that the table does not count get none. */
function countedOf({ counts = {} }: ReportInput): (row: FirewallRow) => FirewallRow {
  if (counts.let_in === undefined) return (row) => row;
  const byPort = (...sets: (readonly Counted[] | undefined)[]): ReadonlyMap<string, Counted[]> =>
    Map.groupBy(
      sets.flatMap((set) => set ?? []),
      ({ port }) => port,
    );
  const [letIn, refused] = [byPort(counts.let_in), byPort(counts.refused, counts.walled)];
  const lastRefused = byPort(counts.refused4, counts.refused6);
  const visitors = byPort(counts.visitors4, counts.visitors6);
  return (row) => {
    if (row.kind === 'foreign') return row;
    const of = (all: ReadonlyMap<string, Counted[]>): readonly Counted[] =>
      row.port.includes('-')
        ? [...all].flatMap(([port, some]) => (isWithin(port, row.port) ? some : []))
        : (all.get(row.port) ?? []);
    const latest = definedFields({
      lastRefused: latestOf(of(lastRefused)),
      lastVisitor: latestOf(of(visitors)),
    });
    return { ...row, letIn: sumOf(of(letIn)), refused: sumOf(of(refused)), ...latest };
  };
}

function isWithin(port: string, range: string): boolean {
  const [first, last, protocol] = range.split(/[-/]/);
  const number = Number.parseInt(port);
  return port.endsWith(`/${protocol}`) && Number(first) <= number && number <= Number(last);
}

function sumOf(all: readonly Counted[]): number {
  return all.reduce((sum, { packets }) => sum + packets, 0);
}

function latestOf(all: readonly Counted[]): string | undefined {
  return all.toSorted((a, b) => b.expiresS - a.expiresS)[0]?.addresses[0];
}

/**
 * Lists containers that tried to reach a service that they do not declare. Attempts that are allowed by now are
 * filtered out, because the kernel still remembers them.
 */
export function blockedCallerRows(found: ReportInput): readonly RefusedRow[] {
  const admits = filterOf(found.policy, found.allowlist, found.local.interfaces);
  const held = (found.counts?.held ?? []).flatMap(({ port, addresses, packets: tries }) => {
    const [source = '', destination = ''] = addresses;
    const protocol = port.endsWith('/udp') ? 'udp' : 'tcp';
    const attempt = { protocol, source, destination, port: Number.parseInt(port), tries } as const;
    return admits(attempt) ? [] : [attempt];
  });
  return refusedRows(found, held);
}

export function refusedRows(
  { desired, policy, local }: ReportInput,
  all: readonly (Attempt & { readonly tries?: number })[],
): readonly RefusedRow[] {
  const { instances = {}, otherPorts = [] } = desired.inside ?? {};
  const serviceAt = (wanted: string): string | undefined =>
    instances[local.containers.find(({ address }) => address === wanted)?.instance ?? ''] ??
    otherPorts.find(({ address }) => address === wanted)?.service;
  const rows = new Map<string, RefusedRow>();
  for (const { protocol, port: number, source, destination, tries } of all) {
    const port = `${number}/${protocol}`;
    const member = desired.members.find(({ host }) =>
      local.memberAddresses[host]?.includes(source),
    );
    const from = serviceAt(source) ?? member?.name ?? source;
    const isMeant = (one: Callee): boolean =>
      port === `${one.number}/${one.protocol}` ||
      (port === `${one.port}/${one.protocol}` && one.addresses.includes(destination));
    const target = serviceAt(destination);
    const to = policy.callees?.find(isMeant)?.name ?? (target ? `${target} on ${port}` : port);
    const before = rows.get(`${from} ${to}`)?.tries ?? 0;
    rows.set(`${from} ${to}`, { from, to, ...(tries !== undefined && { tries: before + tries }) });
    if (rows.size >= refusedRowsMax) break;
  }
  return [...rows.values()];
}
