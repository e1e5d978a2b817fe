/** Defines the `run` and `timeZone` fields, which set when a job runs. */
import { scalarText, reportInvalid } from '../file/field-reader.ts';
import { readSchedule, splitZone } from '../schedule/schedule.ts';
import type { Form } from './field.ts';
import { isText, oneLeaf } from './forms.ts';

/** The `run` value for a job that runs once after each configuration change. */
export const runOnce = 'once';

function cleanRun(given: string): { readonly text: string } | { readonly fault: string } {
  const word = given.replaceAll(/["'`]/g, '').trim().toLowerCase();
  return word === runOnce ? { text: runOnce } : readSchedule(given);
}

const runText = oneLeaf<string>({
  type: 'once, or a schedule such as `0 3 * * *`',
  schema: { type: 'string' },
  read: (node, path, errors, beside) => {
    const given = scalarText(node, path, errors);
    if (given === undefined) return undefined;
    const { run, timeZone } = splitZone(given);
    const read = cleanRun(run);
    if ('fault' in read) return reportInvalid(node, path, errors, read.fault);
    if (timeZone === undefined) return read.text;
    if (!zone.test(timeZone))
      return reportInvalid(
        node,
        path,
        errors,
        `has the invalid time zone ${timeZone}; use a name such as Europe/Berlin`,
      );
    const twice = 'includes a time zone, but `timeZone` is also set: remove one of them';
    if (beside.fields.has('timeZone')) return reportInvalid(node, path, errors, twice);
    return `CRON_TZ=${timeZone} ${read.text}`;
  },
  isGood: isText,
  fault: (text) => {
    const read = cleanRun(splitZone(text).run);
    return 'fault' in read ? read.fault : null;
  },
});

/**
 * The `run` field, which makes a service a job. A job must run on one host at a time, so setting it also marks the
 * service as exclusive, a setting that every release understands.
 */
export const runForm: Form<string> = {
  ...runText,
  store: (leaves, at, spec) => {
    const { run, timeZone } = splitZone(spec);
    leaves.set(at, run);
    if (timeZone !== undefined) leaves.set('/timeZone', timeZone);
    leaves.set('/isExclusive', true);
  },
};

const zone = /^[A-Za-z][A-Za-z0-9_+-]*(\/[A-Za-z0-9_+-]+){0,2}$/;

/** The `timeZone` field. Only the syntax is checked here; callers with a time zone database check that the zone exists. */
export const timeZoneForm: Form<string> = oneLeaf({
  type: 'a time zone such as Europe/Berlin',
  schema: { type: 'string', pattern: zone.source },
  read: (node, path, errors) => {
    const name = scalarText(node, path, errors)?.trim();
    if (name === undefined || zone.test(name)) return name;
    return reportInvalid(node, path, errors, 'must be a time zone such as Europe/Berlin');
  },
  isGood: (value) => isText(value) && zone.test(value),
});
