/**
 * Parses YAML or JSON into a small tree with source positions, and provides helpers to validate it strictly. Errors are
 * collected instead of thrown so that users see all of them at once. Input is limited by `textBytesMax`, `depthMax`,
 * `errorsMax` and `nodesMax`, which applies after aliases are expanded.
 */
import { firstOf } from '../listed.ts';
import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  type Document,
  type Node,
  type YAMLMap,
} from 'yaml';
import {
  missingSpaceError,
  bracesMessage,
  commentMessage,
  explain,
  specialSpaceError,
  otherKind,
} from './syntax-errors.ts';
import { editDistance } from '../text.ts';

export const textBytesMax = 8 << 20;
export const nodesMax = 1_000_000;
export const depthMax = 24;
export const errorsMax = 200;

export interface FileError {
  readonly file: string;
  /** The line number, starting at 1. */
  readonly line: number;
  readonly column: number;
  /** The field with the error, such as 'services.site.ports[0].host', or '' for the entire file. */
  readonly path: string;
  /** NOT_SUPPORTED means that the field is part of the format but this release does not implement it. */
  readonly code: 'FILE_INVALID' | 'NOT_SUPPORTED';
  readonly message: string;
  /** For NOT_SUPPORTED, the name of the feature. */
  readonly feature?: string;
  /** Set if the only problem is that this port already has an owner. Omitted by older releases. */
  readonly takenPort?: string;
  /** True if the message states a limit that the value must stay within. */
  readonly hasLimit?: boolean;
  /** Set if a required value is missing, so that an interactive client can prompt for it. */
  readonly missing?: { readonly name: string; readonly description?: string };
}

export type ErrorDetails = Pick<FileError, 'takenPort' | 'hasLimit'>;

export interface Place {
  readonly line: number;
  readonly column: number;
  /** The file name, when several files are read. Defaults to the file whose errors are being collected. */
  readonly file?: string;
}
interface Tagged extends Place {
  /** The node's YAML tag, such as '!reset', if it is one that the caller allowed. */
  readonly tag?: string;
}
export interface ScalarNode extends Tagged {
  readonly kind: 'scalar';
  readonly value: string | number | boolean | null;
  /** The source text, which preserves values such as `08` and `1.10`. */
  readonly text: string;
  /** Set for a string without quotes, which other YAML parsers may read as a number or a date. */
  readonly isPlain?: boolean;
  /** In a Compose file, how many times the value of a variable was inserted. */
  readonly substitutions?: number;
}
export interface ListNode extends Tagged {
  readonly kind: 'list';
  readonly items: readonly FileNode[];
}
export interface MapNode extends Tagged {
  readonly kind: 'map';
  readonly entries: readonly MapEntry[];
}
export interface MapEntry {
  readonly key: string;
  readonly at: Place;
  readonly value: FileNode;
}
export type FileNode = ScalarNode | ListNode | MapNode;

export class FileErrors {
  readonly #file: string;
  readonly #errors: FileError[] = [];

  constructor(file: string) {
    this.#file = file;
  }

  get count(): number {
    return this.#errors.length;
  }

  take(errors: readonly FileError[]): void {
    this.#errors.push(...errors);
  }

  add(at: Place, path: string, message: string, details: ErrorDetails = {}): void {
    this.#push(at, path, { code: 'FILE_INVALID', message, ...details });
  }

  /** Reports an unsupported feature. `todo` suggests an alternative. */
  notSupported(at: Place, path: string, feature: string, todo = 'remove it'): void {
    const message = `${feature} is not supported yet; ${todo}`;
    this.#push(at, path, { code: 'NOT_SUPPORTED', message, feature });
  }

  missingValue(at: Place, missing: NonNullable<FileError['missing']>, message: string): void {
    this.#push(at, `config.${missing.name}`, { code: 'FILE_INVALID', message, missing });
  }

  sorted(): FileError[] {
    const files = [...new Set([this.#file, ...this.#errors.map(({ file }) => file)])];
    const sorted = this.#errors.toSorted(
      (a, b) =>
        files.indexOf(a.file) - files.indexOf(b.file) || a.line - b.line || a.column - b.column,
    );
    if (sorted.length <= errorsMax) return sorted;
    const more = sorted.length - errorsMax;
    const last = sorted[errorsMax] as FileError;
    const message = `and ${more} more errors after this line`;
    return [...sorted.slice(0, errorsMax), { ...last, path: '', code: 'FILE_INVALID', message }];
  }

  #push(at: Place, path: string, error: Omit<FileError, keyof Place | 'path'>): void {
    const { line, column, file = this.#file } = at;
    this.#errors.push({ file, line, column, path, ...error });
  }
}

interface TreeOptions {
  /** The YAML tags to allow, such as '!reset'. */
  readonly tags?: readonly string[];
  /** The file name to record in every node's position. */
  readonly file?: string;
}

/**
 * Parses YAML or JSON. Returns null and reports an error if the text is invalid or empty. Merge keys (`<<: *common`)
 * are resolved: a map's own keys take precedence, followed by the first merged map.
 */
export function parseTree(
  given: string,
  errors: FileErrors,
  options: TreeOptions = {},
): FileNode | null {
  const { tags = [] } = options;
  const reject = (message: string): null => {
    errors.add({ line: 1, column: 1 }, '', message);
    return null;
  };
  if (given.length > textBytesMax || new TextEncoder().encode(given).length > textBytesMax)
    return reject(`the file is larger than ${textBytesMax >> 20} MB; split it`);
  const rejection = complexityError(given) ?? otherKind(given);
  if (rejection !== null) return reject(rejection);
  // Some editors end lines with a lone carriage return. Replacing it keeps offsets unchanged.
  const text = given.replaceAll(/\r(?!\n)/g, '\n');
  const lines = new LineCounter();
  let document: Document;
  try {
    // The parser's duplicate key check is quadratic and takes minutes on a large map, so duplicates are detected later
    // with a set.
    document = parseDocument(text, { lineCounter: lines, uniqueKeys: false });
  } catch {
    // The parser only throws on a stack overflow.
    return reject('is nested too deeply');
  }
  const warnings = document.warnings.filter(
    ({ code, pos }) =>
      code !== 'TAG_RESOLVE_FAILED' || !tags.includes(/^\S*/.exec(text.slice(pos[0], pos[1]))![0]),
  );
  for (const { at, words } of explain(text, [...document.errors, ...warnings])) {
    const { line, col } = lines.linePos(at);
    errors.add({ line, column: col }, '', words);
  }
  if (errors.count > 0) return null;
  if (document.contents === null) return reject(`is empty; ${howFilesStart}`);
  return new TreeBuilder(lines, errors, options).build(document.contents as Node);
}

/** Returns the tree of plain data that no file has, so that the readers of files can validate it. Its line numbers are 0. */
export function treeOf(value: unknown): FileNode {
  const at = { line: 0, column: 0 };
  if (Array.isArray(value)) return { kind: 'list', items: value.map(treeOf), ...at };
  if (typeof value === 'object' && value !== null) {
    const entries = Object.entries(value).filter(([, inner]) => inner !== undefined);
    const nodes = entries.map(([key, inner]) => ({ key, at, value: treeOf(inner) }));
    return { kind: 'map', entries: nodes, ...at };
  }
  const scalar = value as ScalarNode['value'];
  return { kind: 'scalar', value: scalar, text: String(scalar), ...at };
}

interface FieldRules {
  readonly known: readonly string[];
  readonly unsupported?: Readonly<Record<string, string>>;
  /** More unsupported fields, which errors name by their path, each with a suggested alternative. */
  readonly instead?: Readonly<Record<string, string>>;
  /** Maps field names from other formats to the Trellis equivalent. */
  readonly otherNames?: Readonly<Record<string, string>>;
  /** The fields of the enclosing map. One of them at this level is probably indented too far. */
  readonly outer?: readonly string[];
  /**
   * Fields that are valid one nesting level deeper, each with the name of the section it belongs in. Used to point out
   * indentation mistakes.
   */
  readonly inner?: Readonly<Record<string, string>>;
  /** The command that lists all valid fields. */
  readonly allIn?: string;
}

/**
 * Returns the known entries of a map and reports each unknown or unsupported key. Returns null if the node is not a
 * map.
 */
export function fieldsOf(
  node: FileNode,
  path: string,
  errors: FileErrors,
  rules: FieldRules,
): ReadonlyMap<string, MapEntry> | null {
  if (node.kind !== 'map') {
    notMap(node, path, errors, `must be a map with ${rules.known.join(', ')}`);
    return null;
  }
  const { unsupported = {}, instead = {} } = rules;
  const fields = new Map<string, MapEntry>();
  let before: MapEntry | null = null;
  for (const entry of node.entries) {
    if (rules.known.includes(entry.key)) before = entry;
    const at = join(path, entry.key);
    if (rules.known.includes(entry.key)) fields.set(entry.key, entry);
    // As in Compose files, `x-` keys are free for anchors and notes.
    else if (entry.key.startsWith('x-')) continue;
    else if (Object.hasOwn(instead, entry.key))
      errors.notSupported(entry.at, at, at, instead[entry.key]);
    else if (Object.hasOwn(unsupported, entry.key))
      errors.notSupported(entry.at, at, unsupported[entry.key]!);
    else
      errors.add(
        entry.at,
        at,
        `unknown field ${at}${errors.count < errorsMax ? suggestion(entry, rules, before) : ''}`,
      );
  }
  return fields;
}

const howFilesStart =
  'a Trellis file starts with `apiVersion: trellis/v1`, and a Compose file with `services:`';

/** Reports a node that should be a map. A common cause is a missing or non-breaking space after a colon. */
export function notMap(node: FileNode, path: string, errors: FileErrors, words: string): void {
  const text = node.kind === 'scalar' ? node.text : '';
  const odd = specialSpaceError(text);
  const missing = path === '' || odd !== null ? null : missingSpaceError(text);
  if (path === '') errors.add(node, path, odd ?? `defines no services: ${howFilesStart}`);
  else errors.add(node, path, `${path}${missing === null ? '' : ':'} ${odd ?? missing ?? words}`);
}

export function join(path: string, key: string): string {
  return path === '' ? key : `${path}.${key}`;
}

/** Returns the closest candidate within two typos, or null if there is none. */
export function nearest(word: string, candidates: Iterable<string>): string | null {
  let best: string | null = null;
  let bestDistance = Math.min(3, Math.ceil(word.length / 2) + 1);
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - word.length) >= bestDistance) continue;
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

/** The maximum number of field names to list in an error. */
const namedMax = 20;

/** Suggests a fix for an unknown field. `before` is the preceding known field. */
function suggestion({ key, at }: MapEntry, rules: FieldRules, before: MapEntry | null): string {
  const { otherNames = {}, outer = [], inner = {}, unsupported, instead } = rules;
  if (Object.hasOwn(otherNames, key)) return `; use \`${otherNames[key]}\` instead`;
  if (outer.includes(key)) return '; it belongs one level up: reduce its indentation';
  if (Object.hasOwn(inner, key)) return `; it belongs to ${inner[key]}: indent it under that`;
  const near = nearest(key, [...rules.known, ...Object.keys({ ...unsupported, ...instead })]);
  // If the preceding field is empty, this key may be one of its children that was not indented.
  const isEmpty = before?.value.kind === 'scalar' && before.value.value === null;
  const isBelow = isEmpty && before.at.line < at.line;
  const deeper = `if it belongs to the empty \`${before?.key}\` above, indent it`;
  if (near !== null) return `; did you mean ${near}?${isBelow ? ` Or ${deeper}` : ''}`;
  if (isBelow) return `; ${deeper}`;
  const isCut = rules.known.length > namedMax && rules.allIn !== undefined;
  return `; valid fields are ${firstOf(rules.known, namedMax)}${isCut ? `: \`${rules.allIn}\`` : ''}`;
}

class TreeBuilder {
  readonly #lines: LineCounter;
  readonly #errors: FileErrors;
  readonly #tags: readonly string[];
  readonly #file: { readonly file?: string };
  readonly #anchors = new Map<string, { node: FileNode; size: number }>();
  /**
   * YAML values that are merged with `<<` but were parsed as strings instead of maps. Each is reported only once,
   * however often it is merged.
   */
  readonly #misread = new Set<FileNode>();
  #size = 0;
  #isTooLarge = false;

  constructor(lines: LineCounter, errors: FileErrors, { tags = [], file }: TreeOptions) {
    this.#lines = lines;
    this.#errors = errors;
    this.#tags = tags;
    this.#file = file === undefined ? {} : { file };
  }

  build(contents: Node): FileNode | null {
    const tree = this.#convert(contents, 0);
    return this.#errors.count > 0 ? null : tree;
  }

  /**
   * Converts a YAML node. An alias reuses its anchor's node instead of copying it, but the node's size still counts
   * toward the limit on the total number of values.
   */
  #convert(node: Node | null, depth: number): FileNode {
    const at = this.#placeOf(node);
    if (this.#isTooLarge || node === null) return { kind: 'scalar', value: null, text: '', ...at };
    if (depth > depthMax) return this.#refuse(at, 'is nested too deeply');
    if (isAlias(node)) {
      const target = this.#anchors.get(node.source);
      if (target === undefined)
        return this.#refuse(
          at,
          `alias *${node.source} has no anchor above it; a string that starts with \`*\` needs quotes`,
        );
      this.#grow(at, target.size);
      return target.node;
    }
    const before = this.#size;
    this.#grow(at, 1);
    const own = this.#convertOwn(node, at, depth);
    const { tag } = node;
    const converted = tag !== undefined && this.#tags.includes(tag) ? { ...own, tag } : own;
    if ('anchor' in node && typeof node.anchor === 'string') {
      this.#anchors.set(node.anchor, { node: converted, size: this.#size - before });
    }
    return converted;
  }

  #convertOwn(node: Node, at: Place, depth: number): FileNode {
    if (isSeq(node)) {
      const items = node.items.map((item) => this.#convert(item as Node | null, depth + 1));
      return { kind: 'list', items, ...at };
    }
    if (isMap(node)) return { kind: 'map', entries: this.#entriesOf(node, depth), ...at };
    const value: unknown = isScalar(node) ? node.value : null;
    if (
      value === null ||
      typeof value === 'string' ||
      typeof value === 'number' ||
      typeof value === 'boolean'
    ) {
      const isPlain = typeof value === 'string' && isScalar(node) && node.type === 'PLAIN';
      const text = isScalar(node) ? sourceText(node) : '';
      return { kind: 'scalar', value, text, ...at, ...(isPlain ? { isPlain } : {}) };
    }
    return this.#refuse(at, 'contains a value of an unsupported type');
  }

  #entriesOf(map: YAMLMap, depth: number): MapEntry[] {
    const seen = new Set<string>();
    const merged: MapEntry[] = [];
    const own = map.items.flatMap((pair): MapEntry[] => {
      const key = pair.key as Node | null;
      const at = this.#placeOf(key ?? map);
      const value = this.#convert(pair.value as Node | null, depth + 1);
      if (!isScalar(key)) {
        this.#errors.add(at, '', isMap(key) ? bracesMessage : 'a key must be a plain string');
        return [];
      }
      if (key.value === '<<' && key.type === 'PLAIN') {
        merged.push(...this.#mergedBy(value, at));
        return [];
      }
      const name = sourceText(key);
      const odd = specialSpaceError(name);
      if (odd !== null) this.#errors.add(at, name, odd);
      if (/^\/[/*]/.test(name) && /[\s"]/.test(name)) this.#errors.add(at, '', commentMessage);
      if (seen.has(name)) this.#errors.add(at, name, `duplicate key ${name}`);
      seen.add(name);
      // An empty value has no source position, so use the key's.
      return [{ key: name, at, value: value.line === 0 ? { ...value, ...at } : value }];
    });
    const added = merged.filter(({ key }) => !seen.has(key) && seen.add(key));
    this.#grow(this.#placeOf(map), added.length);
    return [...own, ...added];
  }

  #mergedBy(value: FileNode, at: Place): readonly MapEntry[] {
    const maps = value.kind === 'list' ? value.items : [value];
    return maps.flatMap((map) => {
      if (map.kind === 'map') return map.entries;
      // An intended map with a missing or non-breaking space after a colon parses as a string. Report the error where
      // that map is defined, not at the `<<` that merges it.
      const text = map.kind === 'scalar' ? map.text : '';
      const fault = specialSpaceError(text) ?? missingSpaceError(text);
      if (fault !== null && !this.#misread.has(map)) this.#errors.add(map, '', fault);
      this.#misread.add(map);
      if (fault === null)
        this.#errors.add(at, '', '`<<` takes a map or a list of maps, such as *common');
      return [];
    });
  }

  #grow(at: Place, by: number): void {
    this.#size += by;
    if (this.#size <= nodesMax || this.#isTooLarge) return;
    this.#isTooLarge = true;
    this.#refuse(at, `expands to more than ${nodesMax} values when its aliases are resolved`);
  }

  #refuse(at: Place, message: string): FileNode {
    this.#errors.add(at, '', message);
    return { kind: 'scalar', value: null, text: '', ...at };
  }

  #placeOf(node: Node | null): Place {
    const offset = node?.range?.[0];
    if (offset === undefined) return { line: 0, column: 0 };
    const { line, col } = this.#lines.linePos(offset);
    return { line, column: col, ...this.#file };
  }
}

function sourceText(scalar: { value: unknown; source?: string }): string {
  if (typeof scalar.value === 'string') return scalar.value;
  return scalar.source ?? String(scalar.value as number | boolean | null);
}

/**
 * Rejects pathological input before parsing, because the parser takes seconds to overflow its stack and minutes on a
 * line of anchors. It counts open brackets, nested list and key markers on one line, and anchors and tags. The limits
 * are generous because the same characters inside strings are counted too.
 */
function complexityError(text: string): string | null {
  let open = 0;
  let markers = 0;
  let anchors = 0;
  let isAfterBlank = true;
  for (let i = 0; i < text.length; i++) {
    const c = text[i];
    if (c === '[' || c === '{') open += 1;
    else if (c === ']' || c === '}') open -= open > 0 ? 1 : 0;
    else if (c === '\n') markers = 0;
    else if ((c === '-' || c === '?' || c === ':') && text[i + 1] === ' ') markers += 1;
    else if ((c === '&' || c === '!') && isAfterBlank) anchors += 1;
    isAfterBlank = c === ' ' || c === '\n' || c === '!';
    if (open > 1_000 || markers > 5_000) return 'is nested too deeply';
    if (anchors > 5_000) return 'has more than 5000 anchors or tags';
  }
  return null;
}
