/**
 * Detects variables that are unset now but had a value when the project was last applied, which could give a database
 * an empty password or close a port. The cluster does not record which variable produced which value. So the Compose
 * file is parsed again with a unique placeholder for each unset variable, and a variable is reported if its placeholder
 * appears in a field that is about to change.
 */
import { objectInFile } from '../kinds/object.ts';
import { objectsIn } from './export/objects.ts';
import type { ProjectFiles } from './project-files.ts';
import type { Variables } from './variables.ts';

interface Parts {
  readonly unset: readonly string[];
  /** The currently applied services, in desired-state file format. */
  readonly services: object;
  /** Converts the Compose file using these variables. Returns the desired-state file, or null if the result is invalid. */
  readonly readWith: (values: Variables) => string | null;
}

/** The scalar values of a document, indexed by key path. */
type Texts = ReadonlyMap<string, string>;

/**
 * The maximum number of unset variables that are checked for having had a value at the last apply. Any others only get
 * the general warning about unset variables.
 */
const variablesMax = 200;

const placeholder = (i: number): string => `trellis0${i}0unset`;
const placeholderPattern = /trellis0\d+0unset/;
/**
 * The placeholder values to try first for an unset variable: a plain name, an absolute path and a relative path. All
 * are tried because, as in a volume source, a name and a path can be translated to different fields.
 */
const firstForms = [
  placeholder,
  (i: number) => `/${placeholder(i)}`,
  (i: number) => `./${placeholder(i)}`,
];
/** Fallback placeholders for fields that require a port, address, size, duration or keyword. */
const otherForms = [
  (i: number) => String(61_000 + i),
  ...['127.0.0.1', '61m', '7s', 'always', 'host', 'true', '2', 'linux/amd64'].map(
    (text) => () => text,
  ),
];

/**
 * Wraps access to the project directory so that a path containing the placeholder for an unset variable is treated as
 * missing, without a warning.
 */
export function filesWithout(files: ProjectFiles): ProjectFiles {
  return {
    isRemote: files.isRemote,
    text: (path) => files.text(path),
    bytes: (path) => files.bytes?.(path) ?? null,
    rights: (path) => files.rights?.(path) ?? null,
    inside: (path) => files.inside(path),
    kind: (path) => (placeholderPattern.test(path) ? 'missing' : files.kind(path)),
    pack: (path, rights) => files.pack(path, rights),
    packText: (text, rights) => files.packText(text, rights),
  };
}

export function lostValues({ unset, services, readWith }: Parts): string[] {
  const names = unset.slice(0, variablesMax);
  const known = textsIn(services);
  const read = (values: Variables): Texts | null => {
    const text = readWith(values);
    return text === null ? null : textsIn(servicesIn(text));
  };
  const now = read({});
  if (now === null || isSame(known, now)) return [];
  const lost = new Set<string>();
  for (const first of firstForms) {
    const values = readable(names, [first, ...firstForms, ...otherForms], read);
    for (const name of missed({ known, now, values, read })) lost.add(name);
  }
  return names.filter((name) => lost.has(name));
}

function isSame(a: Texts, b: Texts): boolean {
  return a.size === b.size && [...a].every(([place, text]) => b.get(place) === text);
}

/**
 * Returns the services of a desired-state file as an export would write them, without default values, so that they can
 * be compared with the applied services.
 */
function servicesIn(text: string): object {
  const { services } = objectsIn(text);
  return Object.fromEntries(services.map((one) => [one.name, objectInFile('service', one)]));
}

/**
 * Picks a placeholder value for each unset variable such that the Compose file is valid. A variable stays unset if
 * every placeholder makes the file invalid.
 */
function readable(
  names: readonly string[],
  forms: readonly ((i: number) => string)[],
  read: (values: Variables) => Texts | null,
): Variables {
  const [first = placeholder] = forms;
  const all = Object.fromEntries(names.map((name, i) => [name, first(i)]));
  if (read(all) !== null) return all;
  let values: Variables = {};
  for (const [i, name] of names.entries()) {
    const tries = forms.map((form) => ({ ...values, [name]: form(i) }));
    values = tries.find((one) => read(one) !== null) ?? values;
  }
  return values;
}

interface Reading {
  readonly known: Texts;
  readonly now: Texts;
  readonly values: Variables;
  readonly read: (values: Variables) => Texts | null;
}

function missed({ known, now, values, read }: Reading): ReadonlySet<string> {
  const all = read(values) ?? now;
  const marks = new Placeholders(values);
  const lost = new Set<string>();
  const open: string[] = [];
  for (const place of new Set([...all.keys(), ...now.keys()])) {
    const [text, before] = [all.get(place), known.get(place)];
    if (text === now.get(place) || (before !== undefined && before === now.get(place))) continue;
    const filled =
      before === undefined ? marks.keysFilled(place, known, now) : marks.filled(text ?? '', before);
    for (const name of filled ?? []) lost.add(name);
    if (filled === null) open.push(place);
  }
  // When a field's text does not reveal which variable produced it, unset one variable at a time to find out.
  for (const name of open.length === 0 ? [] : Object.keys(values)) {
    if (lost.has(name)) continue;
    const { [name]: _own, ...others } = values;
    const without = read(others) ?? now;
    // Whether the value that a field had at the last apply must have come from this variable, judging by what the field
    // contains with and without it.
    const isMissed = (place: string): boolean => {
      const [given, unset, before] = [all.get(place), without.get(place), known.get(place)];
      if (given === unset || before === unset) return false;
      if (marks.has(given ?? '', name))
        return unset === undefined && before !== undefined && before !== '';
      // A field that was absent at the last apply may still have come from the variable, because some values produce no
      // field (`restart: always` is the default). This only applies to top-level service fields, not to list or map
      // entries.
      return before !== undefined || (given === undefined && place.split('\n').length === 2);
    };
    if (open.some(isMissed)) lost.add(name);
  }
  return lost;
}

/** Finds the placeholders that stand for unset variables in the converted Compose file. */
class Placeholders {
  readonly #names: ReadonlyMap<string, string>;
  readonly #any: RegExp;

  constructor(values: Variables) {
    const own = Object.entries(values).flatMap(([name, value]): [string, string][] => {
      const mark = (/^61\d{3}$/.exec(value) ?? placeholderPattern.exec(value))?.[0];
      return mark === undefined ? [] : [[value.startsWith('/') ? value : mark, name]];
    });
    this.#names = new Map(own);
    this.#any = new RegExp(`(${own.map(([mark]) => mark).join('|') || '(?!)'})`);
  }

  has(text: string, name: string): boolean {
    return text.split(this.#any).some((part) => this.#names.get(part) === name);
  }

  /**
   * Matches `text`, which contains placeholders for unset variables, against the previously applied value `known`.
   * Returns the variables that stood for nonempty text, or null if the strings do not match.
   */
  filled(text: string, known: string): readonly string[] | null {
    const [first = '', ...parts] = text.split(this.#any);
    if (parts.length === 0 || !known.startsWith(first)) return null;
    const found: string[] = [];
    let rest = known.slice(first.length);
    let side: string[] = [];
    for (let at = 0; at < parts.length; at += 2) {
      const [mark = '', next = ''] = parts.slice(at, at + 2);
      const isLast = at + 2 >= parts.length;
      side.push(this.#names.get(mark) ?? '');
      // Two adjacent placeholders cannot be told apart in the applied value, so match them together.
      if (next === '' && !isLast) continue;
      const end = isLast ? rest.length - next.length : rest.indexOf(next);
      if (end < 0 || !rest.startsWith(next, end)) return null;
      if (end > 0) found.push(...side);
      rest = rest.slice(end + next.length);
      side = [];
    }
    return found;
  }

  /**
   * Returns the unset variables that previously supplied part of a map key, such as a label or network name, that is
   * now missing. Returns null if the key contains no placeholder.
   */
  keysFilled(place: string, known: Texts, now: Texts): readonly string[] | null {
    if (!this.#any.test(place)) return null;
    const depth = place.split('\n').length;
    const gone = [...known.keys()].filter(
      (one) => !now.has(one) && one.split('\n').length === depth,
    );
    return gone.flatMap((one) => this.filled(place, one) ?? []);
  }
}

function textsIn(value: unknown, place = '', found = new Map<string, string>()): Texts {
  if (typeof value !== 'object' || value === null) {
    if (value !== undefined)
      found.set(place, typeof value === 'string' ? value : JSON.stringify(value));
    return found;
  }
  const seen = new Map<string, number>();
  for (const [key, inner] of Object.entries(value)) {
    const own = Array.isArray(value) ? itemKey(inner, key, seen) : key;
    textsIn(inner, place === '' ? own : `${place}\n${own}`, found);
  }
  return found;
}

/** Returns the key of a list item. Ports are identified by number and protocol instead of by position. */
function itemKey(item: unknown, index: string, seen: Map<string, number>): string {
  const { container, protocol = 'tcp' } = (item ?? {}) as { container?: number; protocol?: string };
  if (container === undefined) return index;
  const port = `${container}/${protocol}`;
  const count = seen.get(port) ?? 0;
  seen.set(port, count + 1);
  return `${port} ${count}`;
}
