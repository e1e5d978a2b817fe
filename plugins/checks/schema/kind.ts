/** Declares checks, which hosts run on a schedule. */
import type { Field, Form, Kind, Named, ObjectSpec } from '../../../crdt/kinds/field.ts';
import {
  checkedText,
  commandForm,
  flag,
  nameOf,
  oneOf,
  textMap,
  time,
  whole,
} from '../../../crdt/kinds/forms.ts';
import { listForm } from '../../../crdt/kinds/lists.ts';
import { readWhere } from '../../../crdt/kinds/placement.ts';
import { timeZoneForm } from '../../../crdt/kinds/run.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Grant } from '../../../crdt/privileges/privilege.ts';
import { readSchedule } from '../../../crdt/schedule/schedule.ts';
import { boundsForm, dayMs, type Bounds } from './bounds.ts';
import { named } from '../../../crdt/privileges/references.ts';

export interface CheckFields {
  readonly command?: readonly string[];
  readonly compare?: boolean;
  readonly files?: readonly string[];
  readonly except?: readonly string[];
  readonly log?: string;
  readonly service?: string;
  readonly logSource?: string;
  readonly count?: number;
  readonly withinMs?: number;
  readonly url?: string;
  readonly min?: Bounds;
  readonly max?: Bounds;
  readonly role?: string;
  readonly where?: Readonly<Record<string, string>>;
  readonly run?: string;
  readonly timeZone?: string;
  readonly timeoutMs?: number;
  readonly failures?: number;
  readonly severity?: 'warn' | 'bad';
  readonly required?: boolean;
  readonly onFailure?: readonly string[];
  readonly enabled?: boolean;
}

export type CheckSpec = ObjectSpec & CheckFields;
export type CheckForm = 'command' | 'files' | 'url' | BuiltInForm;

export const checksLevel = 7;

const hourMs = 3_600_000;

/**
 * The checks that every host runs unless the configuration has a check of the same name. `delayMs` keeps the first run
 * out of the daemon's start.
 */
export const builtIn = {
  disk: { form: 'limits', max: { diskUsed: 90 }, delayMs: 30_000 },
  doctor: { form: 'doctor', everyMs: hourMs, delayMs: 30_000 },
  hardware: { form: 'hardware', delayMs: 30_000 },
  kernel: { form: 'log', logSource: 'kernel', delayMs: 30_000 },
  units: { form: 'units', delayMs: 30_000 },
  updates: { form: 'limits', max: { updateAge: 14 * dayMs }, everyMs: hourMs, delayMs: 600_000 },
} as const;
type BuiltInForm = (typeof builtIn)[keyof typeof builtIn]['form'];

export function isBuiltIn(name: string): name is keyof typeof builtIn {
  return Object.hasOwn(builtIn, name);
}

export function formsOf(check: CheckFields): readonly CheckForm[] {
  const forms = (['command', 'files', 'log', 'url'] as const).filter(
    (key) => check[key] !== undefined,
  );
  return (check.min ?? check.max) === undefined ? forms : [...forms, 'limits'];
}

const companions = {
  compare: 'command',
  except: 'files',
  service: 'log',
  logSource: 'log',
  count: 'log',
  withinMs: 'log',
} as const;

/** Returns why the fields of a check do not fit together, or null. */
export function combinationError(check: CheckSpec): string | null {
  const { name } = check;
  const forms = formsOf(check);
  const form = forms[0] ?? (isBuiltIn(name) ? builtIn[name].form : null);
  if (form === null) return 'needs one of command, files, log, url, min and max';
  if (forms.length > 1) return `has ${listed(forms, 5)}; write a separate check for each`;
  for (const key of Object.keys(companions) as (keyof typeof companions)[])
    if (check[key] !== undefined && form !== companions[key])
      return `has \`${checkKind.fields[key].inFile ?? key}\`, which only applies with \`${companions[key]}\``;
  if (check.log !== undefined && (check.service === undefined) === (check.logSource === undefined))
    return 'needs either `service` or `source` to select the lines';
  if (check.required === true && (form === 'url' || form === 'log'))
    return `is a ${form} check, which cannot be required`;
  if (form === 'log' && (check.run ?? check.failures) !== undefined)
    return 'watches the log continuously; use `count` and `within` instead of `run` and `failures`';
  return null;
}

const paths = listForm({
  words: 'an absolute path',
  countMax: 100,
  read: (text) =>
    /^\/[^\0\n]{0,1000}$/.test(text) ? text.replaceAll(/\/+/g, '/').replace(/(.)\/$/, '$1') : null,
});

const line = checkedText('one line of text', (text) =>
  /^.{1,200}$/.test(text) ? null : 'must be one line of 1 to 200 characters',
);

const url = checkedText('an HTTP or HTTPS URL', (text) => {
  if (!/^https?:\/\/[^\s/]\S{0,2000}$/i.test(text) || !URL.canParse(text))
    return 'must be a URL such as https://example.com/';
  return /^\w+:\/\/[^/]*@/.test(text)
    ? 'must not contain a user or password, because every viewer can read it'
    : null;
});

const schedule = checkedText('a schedule such as `0 3 * * *`', (text) => {
  const read = readSchedule(text);
  return 'fault' in read ? read.fault : null;
});

/** The grant covers all fields, because they decide where and when root acts. */
function grant(what: string) {
  return (items: readonly string[], check: CheckSpec): readonly Grant[] => {
    const values = Object.keys(checkKind.fields).map((key) => {
      const value = check[key as keyof CheckFields] ?? {};
      return typeof value === 'object' ? Object.entries(value).map(String).toSorted() : value;
    });
    return [{ what, item: items[0] ?? '', detail: JSON.stringify(values) }];
  };
}

function field<Value>(
  title: string,
  form: Form<Value>,
  example: string,
): Omit<Field<Value>, 'about'> {
  const privilege = form.parts === undefined ? () => [] : 'parts';
  return {
    title,
    example,
    form,
    promotion: 'stays',
    change: 'nothing',
    refersTo: 'none',
    privilege,
  };
}

export const checkKind: Kind<Named & CheckFields, CheckSpec, 'checks'> = {
  section: 'checks',
  about:
    'Checks that hosts run regularly. Each has one of `command`, `files`, `log`, `url`, or `min` and `max`.',
  countMax: 200,
  level: checksLevel,
  otherNames: {
    schedule: 'run',
    interval: 'run',
    exclude: 'except',
    retries: 'failures',
    http: 'url',
  },
  fields: {
    command: {
      ...field('command', commandForm, '[zpool, status, -x]'),
      about: 'A command that runs as root, without a shell, and must exit with 0.',
      isFreeText: true,
      privilege: grant('runs a command as root'),
    },
    compare: {
      ...field('comparison', flag, 'true'),
      about: "Also fails if the command's output has other lines than the accepted output.",
    },
    files: {
      ...field('files', paths, '[/etc]'),
      about: 'Files and directories whose contents, modes and owners must not change.',
      privilege: grant('reads host files'),
    },
    except: {
      ...field('exceptions', paths, '[/etc/adjtime]'),
      about: 'Paths to leave out of `files`. `*` matches any text, including slashes.',
    },
    log: {
      ...field('text', line, 'payment failed'),
      about: 'Text that must not appear in the log, ignoring case.',
    },
    service: {
      ...field('service', nameOf('service'), 'shop'),
      refersTo: named('service'),
      about: 'The service whose output `log` searches.',
    },
    logSource: {
      ...field('source', line, 'sshd'),
      about: 'The source of the lines that `log` searches, as in `trellis logs --source`.',
      inFile: 'source',
    },
    count: {
      ...field('count', whole({ min: 1, max: 10_000 }), '5'),
      about: 'How many lines must match on one host. Defaults to 1.',
    },
    withinMs: {
      ...field('period', time({ minMs: 1_000, maxMs: dayMs }), '10m'),
      about: 'The period for `count`. Defaults to 5m.',
      inFile: 'within',
    },
    url: {
      ...field('URL', url, 'https://shop.example.com/'),
      about: 'A URL that must answer most of up to three hosts with status 2xx or 3xx.',
    },
    min: { ...field('minimums', boundsForm, '{ disks: 2 }'), about: 'Lower limits for each host.' },
    max: {
      ...field('maximums', boundsForm, '{ diskUsed: 80% }'),
      about: 'Upper limits for each host.',
    },
    role: {
      ...field('role', nameOf('role'), 'web'),
      refersTo: named('role'),
      about: 'Limits the check to the hosts with this role.',
    },
    where: {
      ...field('metadata', textMap(readWhere), '{ dc: east }'),
      about: 'Limits the check to the hosts with this metadata.',
    },
    run: {
      ...field('schedule', schedule, '"@daily"'),
      about: 'When to run, in cron syntax. Defaults to every 5 minutes and when the daemon starts.',
    },
    timeZone: {
      ...field('time zone', timeZoneForm, 'Europe/Berlin'),
      about: 'The time zone of `run`. Defaults to UTC.',
    },
    timeoutMs: {
      ...field('timeout', time({ minMs: 1_000, maxMs: 3_600_000 }), '10m'),
      about: 'A run that takes longer fails. Defaults to 1m.',
      inFile: 'timeout',
    },
    failures: {
      ...field('failures', whole({ min: 1, max: 100 }), '3'),
      about:
        'How many runs in a row must fail. Defaults to 2, or to 1 if a comparison finds differences.',
    },
    severity: {
      ...field('severity', oneOf(['warn', 'bad']), 'bad'),
      about: 'The severity of the finding. Defaults to warn.',
    },
    required: {
      ...field('requirement', flag, 'true'),
      about: 'A host gets no new work until the check has passed since it booted.',
    },
    onFailure: {
      ...field('failure command', commandForm, '[systemctl, restart, nfs-server]'),
      about: 'A command that runs as a task on a failing host, at most once an hour.',
      isFreeText: true,
      privilege: grant('runs a command as root on failure'),
    },
    enabled: {
      ...field('state', flag, 'false'),
      about: 'Set to false to turn the check off, including a built-in one.',
    },
  },
  judge: (check, leaves) => {
    const reason = combinationError(check);
    if (reason !== null) leaves.refuse(`it ${reason}`);
  },
};
