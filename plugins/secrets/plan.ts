/** Describes the changes to secrets in a plan. */
import { secretsInTexts } from '../../crdt/file/templates.ts';
import { shortVersion, type Secret } from '../../crdt/files/secrets.ts';
import { fieldTitles } from '../../crdt/kinds/object.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { usersBySecret } from './users.ts';
import { changedFields } from '../../daemon/plan/explain/version-diff.ts';

const rowsMax = 20;

export default definePlanHooks({
  explain: (before, after) => {
    const [was, is] = [before, after].map((one) => new Map(one?.secrets?.map((s) => [s.name, s])));
    const rows = [...new Set([...was!.keys(), ...is!.keys()])].toSorted().flatMap((name) => {
      const what = describeChange(was!.get(name), is!.get(name));
      const users = usersBySecret(after).get(name) ?? [];
      const how = users.length === 0 ? '' : `used by ${firstOf(users)}`;
      const isNew = !was!.has(name) && is!.get(name)?.version !== undefined;
      return what === null
        ? []
        : { name: `secret ${name}`, what, how, ...(isNew && { newSecrets: 1 }) };
    });
    if (rows.length <= rowsMax + 1) return rows;
    const rest = { name: `${rows.length - rowsMax} more secrets`, what: 'change', how: '' };
    const areNew = rows.slice(rowsMax).every((row) => 'newSecrets' in row);
    return [
      ...rows.slice(0, rowsMax),
      { ...rest, ...(areNew && { newSecrets: rows.length - rowsMax }) },
    ];
  },
  warnings: (before, after) => {
    const known = new Set(before === null ? [] : warningsOf(before));
    return warningsOf(after).filter((warning) => !known.has(warning));
  },
});

function describeChange(was: Secret | undefined, is: Secret | undefined): string | null {
  if (is === undefined) return 'is removed';
  const { version } = is;
  if (was === undefined) return version === undefined ? 'is new and has no value' : 'is new';
  if (version !== undefined && version !== was.version)
    return `version ${was.version === undefined ? '' : `${shortVersion(was.version)} → `}${shortVersion(version)}`;
  const fields = changedFields(was, is).filter((field) => !['id', 'source'].includes(field));
  return fields.length === 0 ? null : fieldTitles('secret', fields);
}

function warningsOf(inputs: PlanInputs): readonly string[] {
  const used = (inputs.secrets ?? []).filter(({ name }) => usersBySecret(inputs).has(name));
  if (used.length === 0) return [];
  const unset = used.filter(({ version }) => version === undefined);
  // A Compose project's secrets were in its variables before Trellis stored them.
  const inVariables = inputs.services.filter(({ env, command, source }) =>
    secretsInTexts([...Object.values(env), ...command]).some(
      (name) => !name.startsWith(`${source}.`),
    ),
  );
  return [
    ...unset.map(
      ({ name }) =>
        `secret ${name} has no value, so ${firstOf(usersBySecret(inputs).get(name) ?? [])} will wait for it: run \`trellis secret put ${name}\``,
    ),
    ...inVariables.map(
      ({ name }) =>
        `${name} uses a secret in a variable or command, which the container engine writes to disk: mount it with \`secrets\` if the program can read a file`,
    ),
    ...(inputs.hosts.length === 1 && used.some(({ isVolatile }) => isVolatile)
      ? [
          'with only one host, services with volatile secrets wait after every reboot until you run `trellis login`',
        ]
      : []),
  ];
}
