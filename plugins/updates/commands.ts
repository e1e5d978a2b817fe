/** Commands for image updates. */
import {
  booleanFlag,
  dryRunFlag,
  editsConfiguration,
  mutation,
  projectArg,
  readOnlyAccess,
  stringFlag,
  waitTimeLimitMs,
  rehearseFlags,
} from '../../daemon/commands/flags.ts';
import { recordTable } from '../../daemon/commands/layout.ts';
import {
  describeNews,
  describeSchedule,
  describeUpdate,
  type OutdatedRow,
  type UpdateAnswer,
} from './answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';

const noSnapshotFlag = booleanFlag(
  'no-snapshot',
  "Update without a snapshot of the project's data",
);

export default section('services', {
  'image outdated': command({
    summary: 'List images whose tag has moved, or that have newer versions',
    about:
      'It asks the registries and changes nothing. The exit code is 1 if an image could not be checked.',
    ...readOnlyAccess,
    timeLimitMs: waitTimeLimitMs,
    positionals: [{ ...projectArg, isOptional: true }],
    flags: [booleanFlag('if-enabled', 'Only list the images if the setting updates.check is off')],
    examples: ['trellis image outdated', 'trellis image outdated shop'],
    answer: typed<readonly OutdatedRow[]>(),
    view: outdatedTable,
    isFailure: (rows) => rows.some(({ error, isSkipped }) => error !== null && !isSkipped),
  }),
  'image update': command({
    summary: "Deploy the new images of a project's tags, after a snapshot",
    about: 'It never changes a tag. If a service fails, the previous images run again.',
    ...editsConfiguration,
    positionals: [projectArg],
    flags: [
      noSnapshotFlag,
      { ...dryRunFlag, view: updatePreview },
      ...rehearseFlags,
      booleanFlag('force', 'Also update images that may have another major version or origin'),
    ],
    examples: ['trellis image update shop'],
    answer: typed<UpdateAnswer>(),
    view: (data, { params }) => describeUpdate(String(params['project']), data),
    isFailure: ({ skipped }) => skipped.length > 0,
  }),
  'image auto-update': command({
    summary: 'Run `trellis image update` for a project automatically',
    ...mutation('admin'),
    isClusterWide: true,
    positionals: [projectArg],
    flags: [
      stringFlag(
        'window',
        'WINDOW',
        "When updates may start, such as 'Sun 02:00-04:00 Europe/Berlin' (default: any time)",
        { max: 500 },
      ),
      noSnapshotFlag,
      { ...dryRunFlag, view: schedulePreview },
      booleanFlag('off', 'Turn automatic updates off'),
    ],
    examples: [
      "trellis image auto-update shop --window '02:00-04:00'",
      'trellis image auto-update shop --off',
    ],
    audited: ['window'],
    answer: typed<{ readonly project: string; readonly window: string | null }>(),
    view: describeSchedule,
  }),
});

function updatePreview({ updated, skipped }: UpdateAnswer, { params }: ViewContext): string {
  const change = `would update ${updated.join(', ')} in ${String(params['project'])}, and restart the affected services`;
  return [updated.length === 0 ? 'would update nothing' : change, ...skipped].join('\n');
}

function schedulePreview(data: Parameters<typeof describeSchedule>[0]): string {
  return `without --dry-run: ${describeSchedule(data)}`;
}

function outdatedTable(rows: readonly OutdatedRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no service runs an image from a registry';
  const records = rows.map((row) => ({
    PROJECT: row.project,
    IMAGE: row.image,
    STATUS: describeNews(row) || (row.error === null ? 'up to date' : 'not checked'),
    AUTOMATIC: row.window === '' ? 'any time' : (row.window ?? 'off'),
  }));
  const errors = rows.flatMap(({ image, error }) =>
    error === null ? [] : style.warn(`${image}: ${error}`),
  );
  const hint =
    'Deploy new images with `trellis image update PROJECT`. For a newer tag, edit the file and apply it.';
  return [
    recordTable(records, style),
    ...new Set(errors),
    ...(rows.some(describeNews) ? [hint] : []),
  ].join('\n');
}
