/** Defines the `backup` field of a storage. `plugins/backups` makes the backups. */
import { reportInvalid, scalarText } from '../file/field-reader.ts';
import type { BackupSettings, Retention } from '../objects.ts';
import { readSchedule } from '../schedule/schedule.ts';
import { isText, nameOf, oneLeaf, whole } from './forms.ts';
import { group } from './group.ts';
import { timeZoneForm } from './run.ts';
import { named } from '../privileges/references.ts';

export const defaultSchedule = '@daily';
export const defaultRetention: Retention = { last: 3, daily: 7, weekly: 4, monthly: 6 };

const schedule = oneLeaf<string>({
  type: 'a schedule such as `0 3 * * *`',
  schema: { type: 'string' },
  read: (node, path, errors) => {
    const given = scalarText(node, path, errors);
    if (given === undefined) return undefined;
    const read = readSchedule(given);
    return 'fault' in read ? reportInvalid(node, path, errors, read.fault) : read.text;
  },
  isGood: (value) => isText(value) && !('fault' in readSchedule(value)),
});

function kept(about: string, example: string) {
  return {
    about,
    example,
    form: whole({ min: 1, max: 10_000 }),
    refersTo: 'none',
    privilege: 'none',
  } as const;
}

const keep = group<Retention>({
  last: kept('Keeps this many of the most recent backups.', '3'),
  hourly: kept('Keeps the last backup of this many hours that have one.', '24'),
  daily: kept('The same for days.', '7'),
  weekly: kept('The same for weeks.', '4'),
  monthly: kept('The same for months.', '6'),
  yearly: kept('The same for years.', '2'),
});

export const backupForm = group<BackupSettings, BackupSettings>(
  {
    repository: {
      about: 'The repository that receives the backups.',
      example: 'offsite',
      form: nameOf('repository'),
      isRequired: true,
      refersTo: named('repository'),
      // The grant of the storage's `path` names the repository.
      privilege: () => [],
    },
    schedule: {
      about: 'When to make a backup, in crontab syntax. Defaults to `@daily`.',
      example: "'0 3 * * *'",
      form: schedule,
      refersTo: 'none',
      privilege: 'none',
    },
    timeZone: {
      about: 'The time zone of the schedule. Defaults to UTC.',
      example: 'Europe/Berlin',
      form: timeZoneForm,
      refersTo: 'none',
      privilege: 'none',
    },
    keep: {
      about:
        'Which backups to keep. A backup stays if any rule keeps it. Defaults to the last 3, 7 daily, 4 weekly and 6 monthly ones.',
      example: '{ daily: 14, monthly: 12 }',
      form: keep,
      refersTo: 'parts',
      privilege: 'parts',
    },
  },
  { otherNames: { repo: 'repository', cron: 'schedule', run: 'schedule', retention: 'keep' } },
);
