/** The state and the addresses of a project, for its page and its row in the list. */
import type { Answer } from '../data/api.ts';
import { type Loaded, usePolled } from '../data/requests.ts';
import type { LiveService } from '../../answers/live.ts';
import type { Finding } from '../../answers/finding.ts';
import { store, cluster } from '../data/store.ts';
import { Badge } from '../parts/status.tsx';
import { projectState } from '../../answers/health-classes.ts';
import { statusLabel } from '../parts/tone.ts';
import { ExternalLink } from '../parts/links.tsx';
import { firstOf } from '../../../crdt/listed.ts';
import { type ProjectRow } from '../../answers/project.ts';
import { type Protection } from '../../answers/protection.ts';
import { projectOf } from '../services/list-order.ts';
import { ownProjects } from '../data/permissions.ts';

type Sites = Answer<'site/ls'>;

export interface Summary {
  readonly name: string;
  readonly services: readonly LiveService[];
  /** Null while they are unknown. */
  readonly sites: Sites | null;
  readonly findings: readonly Finding[];
  readonly row?: ProjectRow | undefined;
}

export function useSites(): Loaded<Sites> {
  return usePolled('site/ls', {}, 3_000);
}

export function servicesIn(project: string): readonly LiveService[] {
  return store.services
    .all()
    .filter(({ source }) => source === project)
    .toSorted((a, b) => a.name.localeCompare(b.name));
}

export function isStorageOf(
  project: string,
  { id, name, services }: Answer<'storage/ls'>[number],
): boolean {
  return (
    id !== '' &&
    (name === project || services.some((one) => store.services.row(one)?.source === project))
  );
}

/** Lists the projects by name. Their protection and deployments are filled in when they have loaded. */
export function useProjects(): Loaded<readonly ProjectRow[]> & {
  readonly all: readonly Summary[];
} {
  const sites = useSites();
  const { data, problem } = usePolled(
    'project/ls',
    { all: true },
    3_000,
    cluster()?.newestEdit ?? '',
  );
  const rows = new Map(data?.map((row) => [row.name, row]));
  const services = Map.groupBy(store.services.all(), projectOf);
  const waiting = data?.flatMap((row) => (row.services.length === 0 ? row.name : [])) ?? [];
  const names = new Set([...services.keys(), ...waiting, ...ownProjects()]);
  const all = [...names]
    .filter(Boolean)
    .toSorted()
    .map((name) => ({ ...summaryOf(name, sites, services.get(name) ?? []), row: rows.get(name) }));
  return { all, data, problem: problem ?? sites.problem };
}

export function summaryOf(
  name: string,
  { data, problem }: Loaded<Sites>,
  services = servicesIn(name),
): Summary {
  const sites = (data ?? []).filter(({ service }) => services.some((one) => one.name === service));
  const own = new Set([
    `project ${name}`,
    `storage ${name}`,
    ...services.map((one) => `service ${one.name}`),
    ...sites.map((one) => `site ${one.name}`),
  ]);
  const findings = store.findings
    .all()
    .filter(({ objects }) => objects.some((one) => own.has(`${one.kind} ${one.name}`)));
  return { name, services, findings, sites: data === null || problem !== null ? null : sites };
}

const tones = { updating: 'busy', degraded: 'warn', down: 'bad', stopped: 'idle' } as const;

/** A project is shown as healthy only if its services, its sites and its data are. */
export function ProjectBadge({ services, sites, findings }: Summary) {
  if (services.length === 0) return <Badge tone="idle" label="Not deployed" />;
  const state = projectState(services.map((one) => one.state));
  if (state !== 'up') return <Badge tone={tones[state]} label={statusLabel(state)} />;
  if (sites === null) return <Badge tone="unknown" label="Checking" />;
  if (sites.some((one) => one.state === 'down')) return <Badge tone="bad" label="Site down" />;
  if (findings.length > 0 || sites.some((one) => one.state !== 'serving'))
    return <Badge tone="warn" label="Needs attention" />;
  if (services.some((one) => one.state === 'stopped' && !one.enabled))
    return <Badge tone="idle" label="Partly stopped" />;
  return <Badge tone="ok" label="Healthy" />;
}

export function Address({ sites }: Summary) {
  const url = sites?.find((site) => site.url !== null)?.url;
  return url ? <ExternalLink href={url} isShort /> : null;
}

export function hostsOf({ services }: Summary): string {
  const running = services.flatMap(({ marks }) =>
    marks.filter(({ condition }) => condition !== 'standby'),
  );
  return firstOf([...new Set(running.flatMap(({ host }) => host ?? []))].toSorted());
}

const verdicts = {
  protected: { tone: 'ok', label: 'Protected' },
  preparing: { tone: 'busy', label: 'Preparing' },
  unprotected: { tone: 'warn', label: 'Not protected' },
} as const;

const lessProtected = { tone: 'warn', label: 'Less protected' } as const;

export function ProtectionBadge({ protection }: { readonly protection: Protection | undefined }) {
  if (protection === undefined) return null;
  const isLimited = protection.state === 'protected' && protection.limits !== undefined;
  return <Badge {...(isLimited ? lessProtected : verdicts[protection.state])} />;
}
