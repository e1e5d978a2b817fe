/** Handles `--secret`, `--plain` and `--keep-secrets`, and tells the user which secrets a Compose project stores. */
import type { ComposeProject } from '../../crdt/compose/read.ts';
import type { SecretOptions } from '../../crdt/compose/secrets/project-secrets.ts';
import { secretMountsOf, secretsIn } from '../../crdt/compose/secrets/uses.ts';
import { mountPathOf, putSecretsAdvice, secretsLevel } from '../../crdt/files/secrets.ts';
import { firstLevel } from '../../crdt/levels.ts';
import { listed } from '../../crdt/listed.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import type { ProjectGround } from '../answers/project.ts';
import type { Desired, ProjectInput } from './file-input.ts';
import { invalid, refuse } from '../base/errors.ts';
import { isSecretName } from '../../crdt/compose/secrets/guess.ts';
import type { Params } from '../commands/client.ts';

const flags = ['secret', 'plain'] as const;
const namedMax = 20;

type Choices = Pick<SecretOptions, 'secret' | 'plain'>;

/** Returns the names given with each flag. A secret's full name stands for the name that it was derived from. */
function givenChoices(params: Params, project: string): Choices {
  const [secret = [], plain = []] = flags.map((flag) =>
    ((params[flag] ?? []) as readonly string[]).map((name) => {
      // The argument is not repeated, because it may contain a value.
      if (!/^[^\s=]{1,200}$/.test(name)) throw invalid(`--${flag} takes only a name, not a value`);
      return name.startsWith(`${project}.`) ? name.slice(project.length + 1) : name;
    }),
  );
  const both = secret.find((name) => plain.includes(name));
  if (both === undefined) return { secret, plain };
  throw invalid(`${both} is given with both --secret and --plain`);
}

/** Combines the flags with the choices that the project remembers. Returns undefined if the cluster has no secrets yet. */
export function secretOptions(
  params: Params,
  name: string,
  { level = firstLevel, project, secrets: stored = {}, stored: settings }: ProjectGround,
  keepFrom?: SecretOptions['keepFrom'],
): SecretOptions | undefined {
  const given = givenChoices(params, name);
  const names = [...given.secret, ...given.plain];
  if (level < secretsLevel) {
    if (given.secret.length === 0 && params['keepSecrets'] !== true) return undefined;
    refuse(
      `secrets require feature level ${secretsLevel}, but the environment has level ${level}`,
      `upgrade all hosts and run \`trellis env set level ${secretsLevel}\``,
    );
  }
  const [secret = [], plain = []] = flags.map((flag) => {
    const remembered = (project?.secretChoices ?? []).flatMap((choice) =>
      choice.startsWith(`${flag} `) ? choice.slice(flag.length + 1) : [],
    );
    return [...new Set([...remembered.filter((one) => !names.includes(one)), ...given[flag]])];
  });
  // `--secret '*'` only undoes `--plain '*'`.
  return {
    secret: secret.filter((one) => one !== '*'),
    plain,
    stored,
    settings,
    ...(keepFrom && { keepFrom, protectsStored: params['confine'] !== undefined }),
  };
}

/** Returns the choices for the project to remember, if they have changed. Throws INVALID for a mistyped name. */
export function changedChoices(
  params: Params,
  { name, secrets }: ComposeProject,
  info: ProjectGround,
): Pick<ProjectInput, 'secretChoices'> {
  const options = secretOptions(params, name, info);
  if (options === undefined) return {};
  const given = givenChoices(params, name);
  for (const flag of flags) {
    const unknown = given[flag].find((one) => one !== '*' && !secrets.matched.has(one));
    if (unknown !== undefined)
      throw invalid(
        `--${flag} ${unknown}: ${name} has no variable, secret or config with that name`,
      );
  }
  const all = flags.flatMap((flag) => options[flag].map((one) => `${flag} ${one}`)).toSorted();
  return isSameValue(all, info.project?.secretChoices ?? []) ? {} : { secretChoices: all };
}

/** Returns the only parameter that carries values. */
export function secretsParam({ secrets }: ComposeProject): Params {
  const base64 = (bytes: Uint8Array): string =>
    btoa(Array.from(bytes, (byte) => String.fromCodePoint(byte)).join(''));
  const values = [...secrets.values].flatMap(([name, bytes]) =>
    bytes === null ? [] : [[name, base64(bytes)] as const],
  );
  return values.length === 0 ? {} : { secrets: Object.fromEntries(values) };
}

export function secretNotes(
  made: ComposeProject,
  { secrets: stored = {} }: ProjectGround,
  applied: Desired,
  { keepSecrets, verbose, confine }: Params,
): readonly string[] {
  const all = [...made.secrets.values].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const kept = all.flatMap(([name, value]) =>
    value === null && keepSecrets === true && confine === undefined ? name : [],
  );
  const added = all.flatMap(([name, value]) =>
    value === null || Object.hasOwn(stored, name) ? [] : name,
  );
  const before = formerlyReadable(made, applied);
  const exposed = added.filter((name) => before.has(name));
  const note = (names: readonly string[], text: (list: string) => string): string[] =>
    names.length === 0 ? [] : [text(listed(names, namedMax))];
  return [
    ...note(kept, (list) => `keeping the stored value of ${list}`),
    ...note(
      verbose === true ? added : [],
      (list) =>
        `new secrets: ${list}; use \`--plain NAME\` for a value that is not secret, and \`--secret NAME\` for one that is missing`,
    ),
    ...note(
      exposed,
      (list) =>
        `the services that use ${list} are recreated once and keep their volumes. The earlier values stay in the history, which every host can read, so change them: first in the application, because a database ignores a new password in its variables, and then in the project's files`,
    ),
  ];
}

/** With `--confine`, refuses a password that has no value, and notes those in `.env` that are ignored. */
export function unattendedNotes(
  { name, unset }: ComposeProject,
  { secrets = {}, stored }: ProjectGround,
  variables: object,
): readonly string[] {
  const missing = unset.filter(isSecretName);
  if (missing.length > 0)
    refuse(
      `${listed(missing, namedMax)} ${missing.length === 1 ? 'has' : 'have'} no value`,
      `${putSecretsAdvice(missing.map((one) => `${name}.${one}`))}, or write \${${missing[0]}:-} if it should be empty`,
    );
  return Object.entries(variables)
    .filter(([key]) => !Object.hasOwn(stored?.variables ?? {}, key))
    .filter(([key, value]) => value !== '' && Object.hasOwn(secrets, `${name}.${key}`))
    .map(
      ([key]) =>
        `\${${key}} is the stored secret, not the value in the repository; change it with \`trellis secret put ${name}.${key}\``,
    );
}

/** Lists the secrets that replace something that the applied services have in readable form. */
function formerlyReadable(made: ComposeProject, applied: Desired): ReadonlySet<string> {
  const { services = {} } = JSON.parse(made.text) as Desired;
  const isIn = (was: unknown, secret: string): boolean => {
    const value = new TextDecoder().decode(made.secrets.values.get(secret) ?? undefined);
    return value !== '' && JSON.stringify(was).includes(JSON.stringify(value).slice(1, -1));
  };
  const names = Object.entries(services).flatMap(([name, now]) => {
    const old = applied.services?.[name] ?? {};
    const entry = (of: typeof now, field: string, key: string): unknown =>
      (of[field] as Readonly<Record<string, unknown>> | undefined)?.[key];
    const pairs = [
      ...Object.keys(now['env'] ?? {}).map((key) => [
        entry(now, 'env', key),
        entry(old, 'env', key),
      ]),
      ...['command', 'health'].map((field) => [now[field], old[field]]),
    ];
    return [
      ...pairs.flatMap(([text, was = '']) =>
        secretsIn(text).filter(
          (one) => was !== '' && (secretsIn(was).length === 0 || isIn(was, one)),
        ),
      ),
      ...secretMountsOf(now).flatMap((mount) =>
        entry(old, 'carries', mountPathOf(mount)) === undefined ? [] : mount.secret,
      ),
    ];
  });
  return new Set(names);
}
