/**
 * The file that apply, diff and plan send as text. The daemon parses it, because the client knows no schema; only a Compose file
 * is turned into desired state here, by a reader that nothing else loads.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { decodeFile } from '../../crdt/file/file-text.ts';
import { isComposeText } from '../compose/compose-text.ts';
import type { DesiredInput } from '../compose/file-input.ts';
import { ClusterError } from '../errors.ts';
import type { Params } from './client.ts';
import type { Run } from './spec.ts';
import { unreadable } from './unreadable.ts';

/** A file may be 8 MB of text, and twice that in UTF-16. */
const fileBytesMax = 17 << 20;
/** As Compose looks for them. */
const composeNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
/** As the daemon takes them. */
const sourceCharsMax = 200;
const filesMax = 100;

/**
 * `isNeeded` false: where nobody names a file there is nothing to read. Throws USAGE when the file is missing, FILE_INVALID when it
 * is no text, and whatever is wrong with a Compose file.
 */
export async function desiredInput(
  run: Run,
  options: { isNeeded: boolean },
): Promise<DesiredInput> {
  const { file, moreFiles, ...given } = run.params;
  const { project, role, empty, build, profile, envFile, strict, ...params } = given;
  const ofCompose = { project, role, empty, build, profile, 'env-file': envFile, strict };
  if (typeof file !== 'string' && !options.isNeeded) return plain(params);
  const command = run.command.words.join(' ');
  const found = typeof file === 'string' ? named(file) : chosen(run);
  if (found === null || isDockerfile(found)) {
    const directory = typeof file !== 'string' ? '.' : found === null ? file : path.dirname(found);
    throw new ClusterError('USAGE', { reason: await whyNoFile(directory), command });
  }
  const others = (moreFiles ?? []) as readonly string[];
  if (found === byVariable) return await ofProject(run, params, { text: '', fileName: '' });
  const first = await textOf(run, found);
  if (isComposeText(first.text)) {
    const more: FileText[] = [];
    for (const other of others.slice(0, filesMax)) more.push(await textOf(run, other));
    const isChosen = found !== file && others.length === 0;
    return await ofProject(run, params, { ...first, isChosen, more });
  }
  if (others.length > 0) {
    const reason = `several files are for Compose, and ${first.fileName} is none; apply each by itself`;
    throw new ClusterError('USAGE', { reason, command });
  }
  for (const [flag, value] of Object.entries(ofCompose))
    if (value !== undefined) {
      const reason = `--${flag} is for Compose files, and ${first.fileName} is none`;
      throw new ClusterError('USAGE', { reason, command });
    }
  if (first.isPipe && params['prune'] === true && params['source'] === undefined) {
    const reason = 'what comes from a pipe has no name: --prune needs --source NAME';
    throw new ClusterError('USAGE', { reason, command });
  }
  const source = first.isPipe ? first.fileName : sourceOf(path.resolve(found));
  return await withNamedFiles(run, first, { source, ...params });
}

/** Adds the files that the text names by `{ from: FILE }`. Those of a pipe are looked for here. */
async function withNamedFiles(run: Run, file: FileText, given: Params): Promise<DesiredInput> {
  const { text, fileName, isPipe } = file;
  const params = { ...given, fileName, text };
  if (!/\bfrom["']?\s*:/.test(text) || !/\bfiles["']?\s*:/.test(text)) return plain(params);
  const { namedFiles } = await import('../compose/named-files.ts');
  const directory = isPipe ? process.cwd() : path.dirname(file.path);
  const named = namedFiles({ text, fileName, directory });
  const { sent, notes } = named;
  if (sent.length === 0) return plain(params);
  return { params: { ...params, sent }, notes, send: () => named.send(run) };
}

interface FileText {
  readonly text: string;
  readonly fileName: string;
  /** '' for what comes through a pipe. */
  readonly path: string;
  readonly isPipe: boolean;
}

async function textOf(run: Run, found: string): Promise<FileText> {
  // `<(…)` of a shell is a pipe that has another number each time.
  const isPipe = found === '-' || /^\/(dev|proc\/(self|\d+))\/fd\/\d+$/.test(found);
  const fileName = isPipe ? 'stdin' : path.basename(found);
  const bytes = found === '-' ? await run.terminal.readInput(fileBytesMax) : readBytes(found);
  const decoded = decodeFile(bytes);
  if ('text' in decoded)
    return { text: decoded.text, fileName, isPipe, path: isPipe ? '' : path.resolve(found) };
  const { line, words } = decoded.fault;
  throw new ClusterError('FILE_INVALID', { file: fileName, reason: words, line });
}

/** Nothing is here, and COMPOSE_FILE may name it. */
const byVariable = '';

/** A Compose file as desired state. Without a name it is the one that COMPOSE_FILE names from here on. */
async function ofProject(
  run: Run,
  params: Params,
  file: Pick<FileText, 'text' | 'fileName'> &
    Partial<FileText> & { readonly isChosen?: boolean; readonly more?: readonly FileText[] },
): Promise<DesiredInput> {
  const { composeInput } = await import('../compose/compose-input.ts');
  const { text, fileName, isPipe = false, isChosen = true, more = [] } = file;
  const directory = file.path ? path.dirname(file.path) : process.cwd();
  const shown = more.map((one) => ({
    text: one.text,
    fileName: one.isPipe ? one.fileName : path.relative(directory, one.path),
  }));
  const envFiles = await Promise.all(
    envFilesOf(run).map(async (name) => ({ text: (await textOf(run, name)).text, fileName: name })),
  );
  const made = await composeInput(run, {
    text,
    fileName,
    directory,
    isPipe,
    isChosen,
    more: shown,
    ...(envFiles.length === 0 ? {} : { envFiles }),
  });
  return { ...made, params: { ...params, ...made.params } };
}

function envFilesOf({ params, terminal }: Run): readonly string[] {
  const flags = (params['envFile'] ?? []) as readonly string[];
  const listed = (terminal.env['COMPOSE_ENV_FILES'] ?? '').split(',').filter((one) => one !== '');
  return (flags.length > 0 ? flags : listed).slice(0, filesMax);
}

/** Where nobody names a file. Null: there is none. */
function chosen({ terminal }: Run): string | null {
  if ((terminal.env['COMPOSE_FILE'] ?? '') !== '') return byVariable;
  const found = inOrAbove(process.cwd());
  const file = found === null ? statSync('.env', { throwIfNoEntry: false }) : undefined;
  const isNamed =
    file?.isFile() === true &&
    /^\s*(export\s+)?COMPOSE_FILE\s*=/m.test(readFileSync('.env', 'utf8'));
  return isNamed ? byVariable : found;
}

function isDockerfile(file: string): boolean {
  return /^(Dockerfile|Containerfile)(\.[\w.-]+)?$/i.test(path.basename(file));
}

async function whyNoFile(directory: string): Promise<string> {
  const { wayFromDockerfile } = await import('./dockerfile-alone.ts');
  const none =
    directory === '.'
      ? 'no Compose file is here; name a file or a directory with --file'
      : `${directory} is a directory without a Compose file (${composeNames[0]}); name the file itself`;
  return wayFromDockerfile(directory) ?? none;
}

/** The Compose file that `apply` would take here; null: there is none. */
export function composeFile(): string | null {
  return inOrAbove(process.cwd());
}

/** Directory with that file, as seen from here: '.', '..'; null: there is none. */
export function composeDirectory(): string | null {
  const found = composeFile();
  return found === null ? null : path.relative(process.cwd(), path.dirname(found)) || '.';
}

/** Of a path that is too long its end, which tells people more, and something that tells it from others. */
function sourceOf(file: string): string {
  if (file.length <= sourceCharsMax) return file;
  const hash = createHash('sha256').update(file).digest('hex').slice(0, 12);
  return `${hash}…${file.slice(sourceCharsMax / -2)}`;
}

function readBytes(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    throw unreadable(file, error);
  }
}

function plain(params: Params): DesiredInput {
  return { params, notes: [], send: () => Promise.resolve() };
}

/** A directory stands for the Compose file in it. */
function named(file: string): string | null {
  const isDirectory = file !== '-' && existsSync(file) && statSync(file).isDirectory();
  return isDirectory ? inside(file) : file;
}

function inside(directory: string): string | null {
  const files = composeNames.map((name) => path.join(directory, name));
  return files.find((file) => existsSync(file)) ?? null;
}

function inOrAbove(directory: string): string | null {
  const above = path.dirname(directory);
  return inside(directory) ?? (above === directory ? null : inOrAbove(above));
}
