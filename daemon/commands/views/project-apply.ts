/** Formats the short output of `apply` and `plan` for a Compose project, in the terms of Docker Compose. */
import { count, firstOf } from '../../../crdt/listed.ts';
import { briefPlan, describeSurvival, type ProjectReport } from './project-report.ts';
import type { ProjectOutline } from '../../answers/apply.ts';
import type { ApplyAnswer } from '../../answers/desired.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { summaryOf } from '../../plan/explain/plan-summary.ts';
import { planTable } from '../layout.ts';
import type { Style } from '../terminal.ts';

/** Leaves out the warnings that repeat the verdict, and the storage that every new project gets. */
export function projectPlan(whole: PlanAnswer, outline: ProjectOutline | undefined): PlanAnswer {
  const plan = briefPlan(whole);
  if (outline === undefined) return plan;
  const warnings = plan.warnings.filter((one) => !outline.verdictWarnings.includes(one));
  if (!outline.isNew) return { ...plan, warnings };
  const steps = plan.steps.filter(({ object }) => object !== 'storage');
  const rows = (whole.services ?? []).filter(({ name }) => name !== `storage ${outline.project}`);
  const objects = rows.filter(({ name }) => !steps.some(({ service }) => service === name));
  // Only the daemon's summary names the services that no longer fit.
  const summary =
    plan.unplaceable.length > 0 ? plan.summary : summaryOf(steps, plan.interrupts, [], objects);
  return briefPlan({ ...plan, warnings, summary, services: rows });
}

/** Formats a line for each service, followed by one for each other object that changes, such as a site. */
export function serviceLines(
  { plan, running, held = [], stopped, hash, names }: ApplyAnswer & ProjectReport,
  { project, services }: ProjectOutline,
  style: Style,
): readonly string[] {
  const planned = plan?.services ?? [];
  if (plan === null || (hash === null && planned.length === 0 && running === undefined)) return [];
  const rows = services.toSorted().map((name) => {
    const row = planned.find((one) => one.name === name);
    const now = running?.find((one) => one.name === name);
    const steps = plan.steps.filter(({ service }) => service === name);
    const isNew = steps.every(({ effect }) => effect === 'add');
    const unplaced = plan.unplaceable.some(({ service }) => service === name) && 'cannot be placed';
    const usual = unplaced || (stopped.includes(name) ? 'stopped' : 'unchanged');
    if (now === undefined) return row ?? { name, what: usual, how: '' };
    const where = now.hosts.length === 0 ? '' : ` on ${firstOf(now.hosts)}`;
    const urls = now.urls.length === 0 ? '' : `, at ${firstOf(now.urls)}`;
    const update = row === undefined || isNew ? '' : `updated: ${row.what}`;
    const how = held.includes(name) ? 'previous version, because the rollout is waiting' : update;
    return { name, what: `${now.condition}${where}${urls}`, how };
  });
  const others = planned.filter(({ name }) => !services.includes(name));
  const ownName = (name: string): string =>
    name === `storage ${project}`
      ? 'volumes'
      : (Object.keys(names).find((key) => names[key] === name) ?? name);
  const all = [...rows, ...others].map((row) => ({ ...row, name: ownName(row.name) }));
  return planTable(all, style).map((line) => `  ${line}`);
}

export function outcomeLines({ hash, plan, running, secrets = [] }: ApplyAnswer): string[] {
  const stored = secrets.length === 0 ? [] : [`stored ${count(secrets.length, 'secret')}`];
  if (hash === null) return [...stored, 'no changes needed'];
  if (plan === null)
    return [...stored, 'The change is saved, but not deployed; see `trellis plan`.'];
  const hint = 'The deployment continues in the background; check it with `trellis status`.';
  return running === undefined ? [...stored, hint] : stored;
}

export function verdictLines(
  report: ProjectReport,
  outline: ProjectOutline,
  style: Style,
): string[] {
  if (report.survival.survives) return [style.good(describeSurvival(report))];
  const plain: Readonly<Record<string, string>> = {
    'single-host': `the ${outline.hasEnvironments ? 'environment' : 'cluster'} has one host.`,
    'no-quorum': 'too few hosts are available to agree on a failover.',
  };
  return report.survival.obstacles.map(({ code, message, remedy }) =>
    style.warn(`Not protected: ${plain[code] ?? message} ${remedy}`),
  );
}

const mountFields = 'mounts|carries|keeps|hostPaths|follows';

/** The fields of a service whose change can introduce a difference. Other differences appear with a new service. */
const causes: readonly (readonly [codes: RegExp, fields: string])[] = [
  [/^port-|^client-address$/, 'ports|publish|networkMode'],
  [/^(directory-copied-once|separate-copy|engine-socket)$/, mountFields],
  [/^anonymous-volume-shared$/, `${mountFields}|count`],
  [/network|balanced|^undeclared-ports$/, 'networks|internal|follows'],
  [/^(restarted-after-error|job-runs-once|start-without-waiting)$/, 'restart|waitFor'],
  [/^gpu-hosts$/, 'gpus'],
  [/^start-interval$/, 'healthStartInterval'],
  [/^qualified-hostname$/, 'hostname'],
];

/** Reduces a report to the mounts and differences that an apply introduces. */
export function newsIn(
  answer: ApplyAnswer & ProjectReport,
  { isNew }: ProjectOutline,
): Pick<ProjectReport, 'data' | 'differences'> {
  const sets = (services: readonly string[], fields: string): boolean =>
    answer.changes.some(({ path, from, to }) => {
      const [section, name, field = ''] = path.split('/');
      const isOwn = services.some((key) => answer.names[key] === name);
      // A new hash of a copied file is no new mount.
      const isSet = to !== null && (field !== 'carries' || from === null);
      return section === 'services' && isSet && isOwn && field.match(`^(${fields})`);
    });
  // An ignored setting changes no field, so it may be new in any update.
  const isNews = ({ code, services }: ProjectReport['differences'][number]): boolean =>
    code.endsWith('setting-ignored')
      ? answer.hash !== null
      : sets(services, causes.find(([codes]) => codes.test(code))?.[1] ?? 'role');
  const data = answer.data.filter(({ services }) => sets(services, mountFields));
  // Volumes and read-only mounts work as under Docker Compose, so a first deployment need not list them.
  const isUsual = data.every(
    ({ handling, isReadOnly }) => isReadOnly || ['replicated', 'one-host'].includes(handling),
  );
  return { data: isNew && isUsual ? [] : data, differences: answer.differences.filter(isNews) };
}
