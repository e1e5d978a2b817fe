/** Replaces the secrets in the variables, commands and health checks of services with `{{secret.NAME}}`. */
import type { MapEntry } from '../../file/file-tree.ts';
import { literal, renderTemplate } from '../../file/templates.ts';
import { secretBytesMax } from '../../files/secrets.ts';
import { commandsOf } from '../command.ts';
import { environmentOf } from '../environment.ts';
import { healthOf } from '../health.ts';
import { entriesOf, nodeAt } from '../nodes.ts';
import { ServiceReading, type DesiredFields, type Named, type Project } from '../reading.ts';
import { warnAt } from '../warnings.ts';
import { isDistinctive, isHarmlessValue, isSecretName, replacePasswords } from './guess.ts';
import type { MarkedFiles } from './marked-files.ts';
import type { ProjectSecrets } from './project-secrets.ts';
import { isStorable } from './secret-variables.ts';
import { secretsIn } from './uses.ts';
import type { Service } from '../../objects.ts';

/** The strings of a service that can refer to secrets, without template escapes. */
interface Texts {
  readonly env: ReadonlyMap<string, string>;
  readonly command: readonly string[];
  readonly health: readonly string[];
}

/** `copies` has the converted services for each entry of `project.active`. */
export function withReferences(
  project: Project,
  marked: MarkedFiles,
  copies: readonly (readonly Named[])[],
): readonly (readonly Named[])[] {
  const vault = project.vault!;
  const quiet = { ...project, ...marked.loading, unpassed: new Set<string>() };
  const all = project.active.map((entry, i) => {
    const fields = entriesOf(nodeAt(marked.tree, 'services', entry.key));
    const service = new ServiceReading(quiet, entry, new Map(fields.map((one) => [one.key, one])));
    const read = { ...environmentOf(service), ...commandsOf(service), ...healthOf(service) };
    return markTexts(project, entry, textsOf(copies[i]?.[0]?.[1] ?? {}), textsOf(read));
  });
  const render = renderer(vault, all);
  return project.active.map(({ key }, i) =>
    (copies[i] ?? []).map(([name, fields]): Named => {
      const { env, command, health } = all[i]!;
      const own = new Map([...env].map(([one, text]) => [one, render(text, `${key}.${one}`, one)]));
      keepApplied(project, own, name, key);
      const words = (list: readonly string[], field: string, escape = literal): string[] =>
        list.map((word) => render(word, `${key}.${field}`, field, escape));
      const exec = words(health, 'healthcheck', (text) => text);
      const changed = {
        ...(own.size > 0 && { env: Object.fromEntries(own) }),
        ...(command.length > 0 && { command: words(command, 'command') }),
        ...(exec.length > 0 && { health: { ...(fields['health'] as object), exec } }),
      };
      return [name, { ...fields, ...changed }];
    }),
  );
}

function textsOf(fields: DesiredFields): Texts {
  const { env = {}, command = [] } = fields as Partial<Service>;
  const health = fields['health'] as { readonly exec: readonly string[] } | undefined;
  const unescaped = (text: string): string => renderTemplate(text, () => '{{');
  return {
    env: new Map(Object.entries(env).map(([name, text]) => [name, unescaped(text)])),
    command: command.map(unescaped),
    health: health?.exec ?? [],
  };
}

/** Returns a service's strings with markers for all secrets. Each resolves to exactly its string in `real`. */
function markTexts(project: Project, { key, at }: MapEntry, real: Texts, marked: Texts): Texts {
  const vault = project.vault!;
  const { markers } = vault;
  const hide = (name: string, text: string): string => {
    const value = markers.resolve(text);
    if (isStorable(value)) return value === '' ? '' : markers.add(`${key}.${name}`, value);
    const words = `services.${key}: ${name} cannot be stored as a secret, because it is not text of at most ${secretBytesMax >> 10} kB; every host can read it`;
    warnAt(project.warnings, at, `services.${key}`, vault.withPlainHint(words, name));
    return text;
  };
  const markText = (name: string, text: string, candidates: readonly string[]): string => {
    const names = [`${key}.${name}`, name];
    vault.choices.recordNames(names);
    const choice = vault.choices.choiceFor(names);
    const found = candidates.find((one) => markers.resolve(one) === text);
    // There is no match if, for example, a command was split at a space in a password.
    if (found === undefined) return hide(name, text);
    if (markers.get(found) !== undefined || choice === 'plain') return found;
    const isLikely =
      isSecretName(name) && !isHarmlessValue(text) && !vault.variables.isPlainValue(text);
    if (choice === 'secret' || (isLikely && !found.includes('{{secret.'))) return hide(name, found);
    return replacePasswords(found, (password) =>
      markers.get(password) !== undefined || vault.variables.isPlainValue(password)
        ? password
        : hide(name, password),
    );
  };
  const markWords = (field: string, words: readonly string[], others: readonly string[]) =>
    // The word at the same position comes first, because another may equal a password by chance.
    words.map((word, i) =>
      markText(field, word, [others[i] ?? (others.length === 0 ? word : ''), ...others]),
    );
  const env = [...real.env].map(([name, text]) => {
    return [name, markText(name, text, [marked.env.get(name) ?? text])] as const;
  });
  return {
    env: new Map(env),
    command: markWords('command', real.command, marked.command),
    health: markWords('healthcheck', real.health, marked.health),
  };
}

type Render = (text: string, path: string, name: string, escape?: typeof literal) => string;

/** Returns a function that turns markers into references. It also finds copies of the values that are written out. */
function renderer(vault: ProjectSecrets, all: readonly Texts[]): Render {
  const { markers } = vault;
  const texts = all.flatMap(({ env, command, health }) => [...env.values(), ...command, ...health]);
  const values = [...new Set(texts.flatMap((text) => markers.in(text)))]
    .map((marker) => ({ marker, value: markers.resolve(marker) }))
    .filter(({ value }) => isDistinctive(value))
    .toSorted((a, b) => b.value.length - a.value.length);
  return (text, path, name, escape = literal) => {
    vault.choices.recordNames([path, name]);
    const copied = vault.choices.choiceFor([path, name]) === 'plain' ? [] : values;
    const whole = copied.reduce((now, { marker, value }) => now.replaceAll(value, marker), text);
    return markers.replace(whole, (_, marker) => `{{secret.${vault.declare(marker)}}}`, escape);
  };
}

/** With `--keep-secrets`, restores the applied variables that this client cannot supply. */
function keepApplied(
  project: Project,
  env: Map<string, string>,
  service: string,
  key: string,
): void {
  const vault = project.vault!;
  const applied = (vault.options.keepFrom?.[service]?.['env'] ?? {}) as Record<string, string>;
  const { protectsStored = false, settings } = vault.options;
  // The env file of a build server may lack secrets that it has elsewhere. A stored variable is never missing.
  const written = project.active.find((one) => one.key === key)?.value;
  const mayBeInFile = (name: string): boolean =>
    !protectsStored &&
    nodeAt(written, 'env_file') !== undefined &&
    !Object.hasOwn(settings?.variables ?? {}, name);
  for (const [name, text] of Object.entries(applied)) {
    const secrets = secretsIn(text);
    const lacksFile = vault.kept.has(`${key} ${name}`);
    const isKept = secrets.length > 0 ? (env.get(name) ?? '') === '' : lacksFile && !env.has(name);
    const isRemoved = !env.has(name) && !lacksFile && !project.unpassed.has(name);
    if (!isKept || (isRemoved && !mayBeInFile(name))) continue;
    env.set(name, text);
    for (const secret of secrets) vault.keep(secret);
  }
}
