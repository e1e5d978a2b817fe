/** Formatting helpers that several CLI views share. */
import { afterName } from '../../../crdt/reason.ts';
import type { EditAnswer, PlanAnswer } from '../../answers/edit.ts';
import type { ForeignFields, ApplyNotes, ImageToBuild } from '../../answers/apply.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { fieldInFile } from './format-change.ts';
import {
  replicationLines,
  formatExistingStorage,
  splitNetworkGroups,
  formatImageToBuild,
  formatUnseenImage,
  formatUnusedFiles,
} from './format-notes.ts';
import { formatStep } from './format-steps.ts';
import { formatElapsed, planTable, formatState, recordTable } from '../layout.ts';
import { count, andMore, firstOf } from '../../../crdt/listed.ts';
import { formatPlacementReason } from '../../../crdt/placement-reasons.ts';
import type { Style } from '../terminal.ts';

/**
 * Formats the result of a configuration change. Warnings listed in `printed` are skipped because they have already been
 * printed.
 */
export function editedText(
  data: EditAnswer,
  style: Style,
  printed: readonly string[] = [],
): string {
  const lines = (data.warnings ?? [])
    .filter((warning) => !printed.includes(warning))
    .map((warning) => style.warn(`warning: ${warning}`));
  if (data.hash === null) lines.push('no changes needed');
  else lines.push(`${count(data.changed, 'field')} changed (edit ${data.hash.slice(0, 12)})`);
  if (data.seenBy !== undefined) lines.push(`received by ${data.seenBy.join(', ')}`);
  return lines.join('\n');
}

/**
 * Warns about fields that this file omits but that were kept because another file manages the object. Only the managing
 * file can remove them.
 */
export function foreignLines(
  foreign: readonly ForeignFields[] | undefined,
  style: Style,
): string[] {
  return (foreign ?? []).map(({ object, source, fields }) =>
    style.warn(
      `${object} belongs to ${source}: ${fields.map(fieldInFile).join(', ')} ${fields.length === 1 ? 'is' : 'are'} kept as defined there; ` +
        'use `--overwrite` to manage it with this file',
    ),
  );
}

/**
 * Formats the notes and warnings of an apply. `prune` is the command to suggest for removing objects that are no longer
 * in the file.
 */
export function noteLines(
  {
    absent = [],
    stopped = [],
    unused = [],
    apart = [],
    settled = [],
    unseenImages = [],
    toBuild = [],
    replication = [],
  }: Partial<ApplyNotes & { readonly toBuild: readonly ImageToBuild[] }>,
  style: Style,
  prune: string,
): string[] {
  const [are, them] = absent.length === 1 ? ['is', 'it'] : ['are', 'them'];
  const warnings = [
    ...(absent.length === 0
      ? []
      : [
          `${absent.join(', ')} ${are} no longer in the file but ${are} still deployed: run \`${prune}\` to remove ${them}`,
        ]),
    ...unused.map(formatUnusedFiles),
    ...splitNetworkGroups(apart).map(
      ({ services, networks }) =>
        `${services} share ${networks} but may run on different hosts: across hosts they can reach each other only on the ports that \`trellis names show\` lists`,
    ),
    ...settled.map(formatExistingStorage),
    ...toBuild.map(formatImageToBuild),
    ...unseenImages.map(formatUnseenImage),
    ...stopped.map((name) => `${name} is stopped: start it with \`trellis service start ${name}\``),
  ];
  return [...replicationLines(replication), ...warnings.map((line) => style.warn(line))];
}

const signs = { start: '+', stop: '-', move: '>', update: '~' } as const;

/**
 * Formats the root-level host access that a plan would give to containers or commands. These lines are printed before
 * the rest of the plan.
 */
export function privilegeLines(
  { powers = [] }: Pick<PlanAnswer, 'powers'>,
  style: Style,
): string[] {
  return powers.map((power) => style.bad(power));
}

/**
 * Formats a plan with one line per changed service. If the daemon is too old to group the plan by service, formats one
 * line per step instead.
 */
function changedLines({ services, steps }: PlanAnswer, style: Style): readonly string[] {
  if (services === undefined)
    return steps.map(
      (step) => `${signs[step.kind]} ${formatStep(step)}  ${style.dim(step.reason)}`,
    );
  return planTable(services, style);
}

export function planLines(plan: PlanAnswer, style: Style): string[] {
  const lines = [...privilegeLines(plan, style), ...changedLines(plan, style)];
  for (const warning of plan.warnings) lines.push(style.warn(`warning: ${warning}`));
  for (const entry of plan.unplaceable) {
    lines.push(style.bad(`${entry.service}-${entry.slot} cannot be placed on any host`));
    for (const { host, reason } of entry.perHost)
      lines.push(`    ${host}: ${formatPlacementReason(reason)}`);
  }
  return lines;
}

/** Formats a plan's summary line, which sums up its steps and any downtime. Older daemons do not provide a summary. */
export function summaryLines(plan: PlanAnswer, style: Style): string[] {
  const { summary, interrupts, steps, unchanged = 0 } = plan as Partial<PlanAnswer>;
  if (summary === undefined || (steps?.length === 0 && interrupts?.length === 0)) return [];
  const others =
    unchanged === 0
      ? []
      : [
          `${count(unchanged, 'other service')} ${unchanged === 1 ? 'is unchanged' : 'are unchanged'}`,
        ];
  return [...others, style.bold(summary)];
}

/** Formats a table of instances. Unless `isVerbose` is set, standbys are listed in the row of the active instance. */
export function instanceTable(
  rows: readonly InstanceRow[],
  style: Style,
  isVerbose = false,
): string {
  const hasEpochs = isVerbose && rows.some((row) => row.epoch !== null);
  const active = new Set(
    rows.flatMap((row) => (row.epoch === null || row.condition === 'standby' ? [] : row.instance)),
  );
  const isFolded = (row: InstanceRow): boolean =>
    !isVerbose &&
    row.condition === 'standby' &&
    statusReason(row) === '' &&
    active.has(row.instance);
  const standbys = Map.groupBy(rows.filter(isFolded), ({ instance }) => instance);
  const shown = rows.filter((row) => !isFolded(row));
  const standbyHosts = ({ instance, epoch }: InstanceRow): string =>
    epoch === null ? '' : firstOf((standbys.get(instance) ?? []).map(({ host }) => host));
  const cells = shown.map((row) => ({
    INSTANCE: row.instance,
    HOST: row.host,
    // Older daemons do not report the summarized status in `condition`, so fall back to the instance's raw state.
    STATE: formatState((row.condition as string | undefined) ?? row.state, style),
    HEALTH: row.health === 'none' ? '' : formatState(row.health, style),
    ...(hasEpochs && { EPOCH: row.epoch === null ? '' : String(row.epoch) }),
    IMAGE: shortImage(row.image),
    PORTS: shortPorts(row.ports),
    AGE: row.since === null ? '' : formatElapsed(Math.max(0, Date.now() - Date.parse(row.since))),
    ...(standbys.size > 0 && { STANDBY: standbyHosts(row) }),
    '': statusReason(row),
  }));
  return recordTable(cells, style);
}

/**
 * Shortens an image ID to 12 digits. While a container is being replaced, the ID may be all that is known about its
 * image.
 */
function shortImage(image: string): string {
  return image.replace(/^sha256:([0-9a-f]{12})[0-9a-f]*$/, '$1');
}

/** Returns an instance's status reason without the instance and host prefix, which have their own columns. */
function statusReason({ cause, instance, host }: InstanceRow): string {
  return afterName(cause ?? '', `${instance} on ${host} `) ?? cause ?? '';
}

const rangesNamedMax = 3;

/**
 * Summarizes the ports that are published on the host, as in '8080, 25565-25575/udp and 4 more'. Ports on the service's
 * cluster-internal address are listed by `trellis service show`.
 */
export function shortPorts(ports: InstanceRow['ports']): string {
  const ranges = ['', '/udp']
    .flatMap((suffix) => {
      const own = ports.filter(({ protocol }) => (protocol === 'udp') === (suffix !== ''));
      const numbers = [...new Set(own.flatMap(({ host }) => host ?? []))].toSorted((a, b) => a - b);
      // Consecutive numbers differ from their positions by the same amount.
      const runs = Map.groupBy(numbers, (number, index) => number - index);
      return [...runs.values()].map((run) => ({ first: run[0]!, last: run.at(-1)!, suffix }));
    })
    .toSorted((a, b) => a.first - b.first);
  const named = ranges
    .slice(0, rangesNamedMax)
    .map(({ first, last, suffix }) => `${first === last ? first : `${first}-${last}`}${suffix}`);
  const left = ranges.slice(rangesNamedMax).reduce((sum, one) => sum + one.last - one.first + 1, 0);
  return `${named.join(', ')}${andMore(left)}`;
}
