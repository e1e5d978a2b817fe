/** Formats the output of `ps` and of the `service`, `project`, `image` and `volume` commands. */
import type { EditAnswer } from '../../answers/edit.ts';
import type { ChangeAnswer } from '../../answers/rollout.ts';
import type { ImageRow, ListedImage, VolumeRow } from '../../answers/image.ts';
import type { InstanceRow, ServiceDetails, ServiceRow } from '../../answers/service.ts';
import type { ProjectRow, ProjectDetails } from '../../answers/project.ts';
import { formatElapsed, pairs, size, formatState, formatTable, listView } from '../layout.ts';
import { jobPairs } from './jobs.ts';
import { editedText, instanceTable, planLines } from './parts.ts';
import { isServiceHealthy } from '../../answers/health-classes.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { formatUsers } from '../../../crdt/projects/user-names.ts';
import type { ClusterError, ErrorCode } from '../../base/errors.ts';
import type { MoveAnswer } from '../../answers/lease.ts';
import type { Params } from '../client.ts';
import type { Style, ViewContext } from '../terminal.ts';
import { toObstacles } from '../../answers/protection.ts';

const secretsNamedMax = 5;

export function instanceList(rows: readonly InstanceRow[], { style, params }: ViewContext): string {
  const steps = rows.flatMap(({ condition, awaitedSecrets }) =>
    condition === 'waiting-secrets' ? `to provide the secrets, ${awaitedSecrets?.todo}` : [],
  );
  if (rows.length === 0) return 'no instances';
  return withHints(instanceTable(rows, style, params['verbose'] === true), steps, style);
}

function withHints(text: string, hints: readonly string[], style: Style): string {
  const lines = [...new Set(hints)].map((hint) => style.warn(hint));
  return lines.length === 0 ? text : [text.trimEnd(), '', ...lines].join('\n');
}

export const projectLs = listView<ProjectRow>('no projects', (row, style) => ({
  PROJECT: row.name,
  HOST: row.hosts.join(', '),
  SERVICES: String(row.services.length),
  STATE: conditionsText(row.services, style),
  PROTECTION: row.protection?.state ?? '',
}));

export function projectShow({ obstacles, ...row }: ProjectDetails, { style }: ViewContext): string {
  // Older daemons report only the obstacles.
  const { state: verdict = obstacles?.length === 0 ? 'protected' : 'unprotected', standbys = [] } =
    row.protection ?? {};
  const failover = {
    protected: `protected${row.protection?.survivesSite === true ? ', also against the loss of a site' : ''}${standbys.length === 0 ? '' : `; ready on ${firstOf(standbys)}`}`,
    preparing: 'preparing',
    unprotected: 'not protected against the loss of a host',
  }[verdict];
  const lines = [
    ['project', row.name],
    ['services', conditionsText(row.services, style)],
    ['hosts', row.hosts.join(', ')],
    ...(row.users ? [['used by', formatUsers(row.users)] as const] : []),
    ...(row.uses ? [['uses', row.uses.join(', ')] as const] : []),
    ['failover', obstacles === null ? 'not checked' : failover],
    ...(row.awaitsIsolation
      ? [['isolation', `not confirmed; run \`trellis project isolate ${row.name}\``] as const]
      : []),
  ] as const;
  const hints = [...(obstacles ?? []), ...toObstacles(row.protection?.limits ?? [])].map(
    ({ message, remedy }) => `${message} ${remedy}`,
  );
  return withHints(pairs(lines, style), hints, style);
}

export function serviceShow(data: ServiceDetails, { style }: ViewContext): string {
  const text = pairs(
    [
      ['service', `${data.name}${data.enabled ? '' : style.warn(' (stopped)')}`],
      ['role', data.role],
      ['image', data.image],
      ['address', data.address],
      ['source', data.source],
      ['state', formatState(data.condition, style)],
      ['reason', data.cause ?? ''],
      ['next step', data.condition === 'waiting-secrets' ? (data.todo ?? '') : ''],
      ...(data.job === undefined ? [] : jobPairs(data.job, style)),
      ['instances', counts(data, style)],
      ['ports', data.ports.map(portText).join(', ')],
      ['secrets', firstOf((data.secrets ?? []).map(secretText), secretsNamedMax)],
      ['changed', data.change === undefined ? '' : changedText(data.change)],
    ],
    style,
  );
  if (data.instances.length === 0) return text;
  // Several hosts may report the same container engine message, so remove duplicates.
  const engineMessages = [...new Set(data.instances.flatMap(({ engineSaid }) => engineSaid ?? []))];
  const lines = [
    ...engineMessages.map((words) => style.dim(`container engine message: ${words}`)),
    ...data.instances.flatMap(({ healthOutput, instance, host }) =>
      healthOutput === undefined
        ? []
        : [style.dim(`health check output of ${instance} on ${host}:\n${healthOutput.trimEnd()}`)],
    ),
  ];
  return [`${text}\n${instanceTable(data.instances, style).trimEnd()}`, ...lines].join('\n');
}

export function serviceProgress(changes: readonly ChangeAnswer[], { style }: ViewContext): string {
  return (
    changes.map((change) => progressText(change, style)).join('\n\n') || 'no rollouts in progress'
  );
}

export function serviceChanged(data: EditAnswer, { style }: ViewContext): string {
  const lines = data.planned ? planLines(data.planned, style) : [];
  return [...lines, editedText(data, style, data.planned?.warnings)].join('\n');
}

export function imagePush(data: ImageRow & { changed: number }): string {
  return (
    `pushed ${data.reference} to the cluster (${size(data.sizeBytes)})` +
    (data.changed === 0 ? '; the image was already up to date' : '')
  );
}

export const imageLs = listView<ListedImage>('no images are stored in the cluster', (row) => ({
  IMAGE: row.reference,
  ID: row.imageId.replace('sha256:', '').slice(0, 12),
  SIZE: size(row.sizeBytes),
  MANIFEST: row.manifest.slice(0, 12),
  PROJECTS: row.projects?.join(', ') || '-',
}));

export const volumeLs = listView<VolumeRow>('no volumes', (row, style) => ({
  VOLUME: row.name,
  HOST: row.isHostAlive ? row.host : `${row.host} ${style.bad('(dead)')}`,
  INSTANCE: row.instance,
  'MOUNT PATH': row.path,
  'IN USE': row.isUsed ? 'yes' : style.warn('no'),
}));

export function serviceLs(rows: readonly ServiceRow[], context: ViewContext): string {
  const hints = rows.flatMap(({ condition, cause, todo }) =>
    condition === 'waiting-secrets' ? `${cause}; ${todo}` : [],
  );
  return withHints(serviceTable(rows, context), hints, context.style);
}

export const serviceTable = listView<ServiceRow>('no services', (row, style) => ({
  SERVICE: row.name,
  ROLE: row.role,
  STATE: formatState(row.condition, style),
  INSTANCES: counts(row, style),
  HEALTHY: String(row.healthy),
  IMAGE: row.image,
}));

/** Summarizes a rollout, such as 'image demo/site:1 → :2, 5 min ago; roll back with `trellis service rollback site`'. */
function changedText(change: ChangeAnswer): string {
  const { what, since, back } = change;
  const when =
    since === null ? '' : `, ${formatElapsed(Math.max(0, Date.now() - Date.parse(since)))} ago`;
  const hint = back === null || change.state === 'back' ? '' : `; roll back with \`${back}\``;
  return `${what === '' ? 'same configuration as before' : what}${when}${hint}`;
}

function progressText(change: ChangeAnswer, style: Style): string {
  const { service, slots, cause, todo, turnsFrom } = change;
  const isBack = change.state === 'back' || change.state === 'halted';
  const rows = slots.map(({ instance, host, version, state: slot, why }) => [
    instance,
    host,
    version ?? '',
    isBack && slot === 'there' && version === change.from
      ? style.warn('rolled back')
      : formatState(slot, style),
    why ?? '',
  ]);
  return [
    `${style.bold(service)}  ${change.what === '' ? '' : 'changed: '}${changedText(change)}`,
    formatTable(['INSTANCE', 'HOST', 'VERSION', 'STATE', ''], rows, style).trimEnd(),
    ...(cause === null ? [] : [cause]),
    ...(todo === null ? [] : [todo]),
    ...(turnsFrom === null ? [] : [style.dim(`${turnsFrom} coordinates the rollout`)]),
  ].join('\n');
}

/** Summarizes the status of a project's services, such as 'running' or '2 running, 1 failing'. */
function conditionsText(services: ProjectRow['services'], style: Style): string {
  const words = [...new Set(services.map(({ condition }) => condition))];
  const many = (word: string) => services.filter(({ condition }) => condition === word).length;
  return words
    .map((word) => `${words.length === 1 ? '' : `${many(word)} `}${formatState(word, style)}`)
    .join(', ');
}

function counts(row: ServiceRow, style: Style): string {
  const text = `${row.running}/${row.desired}`;
  return isServiceHealthy(row) ? style.good(text) : style.bad(text);
}

function secretText({ name, version }: NonNullable<ServiceDetails['secrets']>[number]): string {
  return `${name} (${version?.slice(0, 8) ?? 'no value'})`;
}

function portText(port: ServiceDetails['ports'][number]): string {
  const outside = port.host === null ? '' : `${port.host}->`;
  return `${port.name}:${outside}${port.container}${port.number === null ? '' : ` (${port.number})`}`;
}

/** Describes the result of `project move` in terms of the project, although the operation moves a lease. */
export function projectMoved(move: MoveAnswer, { params }: ViewContext): string {
  const { from, to, tookMs, isReady } = move;
  const project = String(params['name']);
  if (to === null) return `${project} was stopped; \`trellis project ls\` shows where it starts`;
  if (to === from) return `${project} is already on ${to}`;
  const moved = `moved ${project} to ${to} in ${(tookMs / 1_000).toFixed(1)} s`;
  return `${moved}; its services are ${isReady === true ? 'ready' : 'starting'}`;
}

export function describeMoveError(
  { code, details }: ClusterError,
  params: Params,
): string | undefined {
  const [project, reason, host] = [params['name'], details['reason'], details['host']].map(String);
  const messages: Partial<Record<ErrorCode, string>> = {
    LEASE_UNKNOWN: `no project named ${project}; list them with \`trellis project ls\``,
    LEASE_DENIED: `cannot move ${project} to ${host}: ${reason}; see \`trellis host ls\``,
    NO_CANDIDATE: `no other host can run ${project} right now: ${reason}; see \`trellis host ls\``,
    LEASE_BUSY: `cannot move ${project} right now: ${reason}; try again later`,
    LEASE_NOT_HELD: `cannot move ${project}, because it is not running on ${host}; see \`trellis status\``,
    MOVE_FAILED: `${project} did not become ready on ${host}: ${reason}; ${String(details['todo'])}`,
    HANDOVER_ABORTED: `${project} stays on its host: ${reason}; fix the problem and try again`,
  };
  return messages[code];
}
