/**
 * Reads the input file for `apply`, `diff` and `plan`. A file in Trellis's own format is sent as text and parsed by the
 * daemon, since the CLI does not load the schema. A Compose file is converted to that format here, by a module that is
 * loaded on demand.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { decodeFile } from '../../crdt/file/file-text.ts';
import { isComposeText, composeNames } from '../compose/compose-text.ts';
import type { DesiredInput } from '../compose/file-input.ts';
import { ClusterError } from '../base/errors.ts';
import type { Run } from '../commands/spec.ts';
import { readLimited } from './read-file.ts';
import { shellQuote } from '../../crdt/text.ts';
import type { Params } from '../commands/client.ts';

/** Maximum input file size. It allows for 8 MB of text even in UTF-16, which takes twice as much space. */
const fileBytesMax = 17 << 20;
/** The daemon's length limit for a source name, which records the file or project that an object was applied from. */
const sourceCharsMax = 200;
const filesMax = 100;

/**
 * Reads the command's input file. If `isNeeded` is false and no file was given, nothing is read. Throws USAGE if the
 * file is missing, FILE_INVALID if it is not text, and any validation error of a Compose file.
 */
export async function desiredInput(
  run: Run,
  options: { isNeeded: boolean },
): Promise<DesiredInput> {
  const {
    file,
    moreFiles,
    secret,
    plain: readable,
    keepSecrets,
    confine,
    localImages: _localImages,
    buildCpu: _buildCpu,
    buildMemory: _buildMemory,
    verbose: _verbose,
    ...given
  } = run.params;
  const { project, role, empty, build, profile, envFile, strict, ...params } = given;
  const renamed = { 'env-file': envFile, plain: readable, 'keep-secrets': keepSecrets };
  const composeFlags = { project, role, build, profile, strict, secret, ...renamed };
  if (typeof file !== 'string' && !options.isNeeded) return plain(params);
  if (typeof confine === 'string')
    new (await import('./compose/confinement.ts')).Confinement(confine).checkLinks();
  const command = run.command.words.join(' ');
  const found = typeof file === 'string' ? named(file) : defaultComposeFile(run);
  if (found === null || isDockerfile(found)) {
    const directory = typeof file !== 'string' ? '.' : found === null ? file : path.dirname(found);
    throw new ClusterError('USAGE', { reason: missingFileMessage(directory), command });
  }
  const others = (moreFiles ?? []) as readonly string[];
  if (found === byVariable)
    return await composeProjectInput(run, params, { text: '', fileName: '' });
  const first = await readFileText(run, found);
  if (confine !== undefined || isComposeText(first.text)) {
    const more: FileText[] = [];
    for (const other of others.slice(0, filesMax)) more.push(await readFileText(run, other));
    const isChosen = found !== file && others.length === 0;
    return await composeProjectInput(run, params, { ...first, isChosen, more });
  }
  if (others.length > 0) {
    const reason = `only Compose files can be merged, and ${first.fileName} is not a Compose file; apply each file separately`;
    throw new ClusterError('USAGE', { reason, command });
  }
  for (const [flag, value] of Object.entries(composeFlags))
    if (value !== undefined) {
      const reason = `--${flag} applies only to Compose files, and ${first.fileName} is not a Compose file`;
      throw new ClusterError('USAGE', { reason, command });
    }
  if (first.isPipe && params['prune'] === true && params['source'] === undefined) {
    const reason = '--prune requires --source NAME when the file is read from a pipe';
    throw new ClusterError('USAGE', { reason, command });
  }
  const source = first.isPipe ? first.fileName : sourceNameOf(path.resolve(found));
  return await withNamedFiles(run, first, { source, ...params, ...(empty === true && { empty }) });
}

/**
 * Attaches the files that the text references with `{ from: FILE }`. For piped input, their paths are relative to the
 * current directory.
 */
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
  /** The absolute path of the file, or '' for piped input. */
  readonly path: string;
  readonly isPipe: boolean;
}

export async function readFileText(run: Run, found: string): Promise<FileText> {
  // Shell process substitution (`<(…)`) yields a pipe whose path differs on every run, so the path cannot identify the
  // file in later applies.
  const isPipe = found === '-' || /^\/(dev|proc\/(self|\d+))\/fd\/\d+$/.test(found);
  const fileName = isPipe ? 'stdin' : path.basename(found);
  const bytes =
    found === '-' ? await run.terminal.readInput(fileBytesMax) : readLimited(found, fileBytesMax);
  const decoded = decodeFile(bytes);
  if ('text' in decoded)
    return { text: decoded.text, fileName, isPipe, path: isPipe ? '' : path.resolve(found) };
  const { line, words } = decoded.fault;
  throw new ClusterError('FILE_INVALID', { file: fileName, reason: words, line });
}

/** Sentinel path meaning that the Compose file is selected by the COMPOSE_FILE variable. */
const byVariable = '';

/**
 * Converts a Compose file to desired state. If the file name is empty, uses the file that COMPOSE_FILE specifies,
 * relative to the current directory.
 */
async function composeProjectInput(
  run: Run,
  params: Params,
  file: Pick<FileText, 'text' | 'fileName'> &
    Partial<FileText> & { readonly isChosen?: boolean; readonly more?: readonly FileText[] },
): Promise<DesiredInput> {
  const { composeInput } = await import('./compose/compose-input.ts');
  const { text, fileName, isPipe = false, isChosen = true, more = [] } = file;
  const directory = file.path ? path.dirname(file.path) : process.cwd();
  const shown = more.map((one) => ({
    text: one.text,
    fileName: one.isPipe ? one.fileName : path.relative(directory, one.path),
  }));
  const envFiles = await Promise.all(
    envFilesOf(run).map(async (name) => ({
      text: (await readFileText(run, name)).text,
      fileName: name,
    })),
  );
  const source = { text, fileName, directory, isPipe, isChosen, more: shown };
  const made = await composeInput(run, envFiles.length === 0 ? source : { ...source, envFiles });
  return { ...made, params: { ...params, ...made.params } };
}

function envFilesOf({ params, terminal }: Run): readonly string[] {
  const flags = (params['envFile'] ?? []) as readonly string[];
  const listed = (terminal.env['COMPOSE_ENV_FILES'] ?? '').split(',').filter((one) => one !== '');
  return (flags.length > 0 ? flags : listed).slice(0, filesMax);
}

/** Finds the default Compose file when `--file` is not given. Returns null if there is none. */
function defaultComposeFile({ terminal }: Run): string | null {
  if ((terminal.env['COMPOSE_FILE'] ?? '') !== '') return byVariable;
  const found = composeFile();
  const file = found === null ? statSync('.env', { throwIfNoEntry: false }) : undefined;
  const isNamed =
    file?.isFile() === true &&
    /^\s*(export\s+)?COMPOSE_FILE\s*=/m.test(readFileSync('.env', 'utf8'));
  return isNamed ? byVariable : found;
}

function isDockerfile(file: string): boolean {
  return /^(Dockerfile|Containerfile)(\.[\w.-]+)?$/i.test(path.basename(file));
}

function missingFileMessage(directory: string): string {
  const none =
    directory === '.'
      ? 'no Compose file found in this directory or its parents; specify a file or directory with --file'
      : `directory ${directory} contains no Compose file (${composeNames[0]}); specify the file instead`;
  return dockerfileHint(directory) ?? none;
}

/** Returns the Compose file that `trellis apply` would use in the current directory, or null if there is none. */
export function composeFile(directory = process.cwd()): string | null {
  const above = path.dirname(directory);
  return composeFileIn(directory) ?? (above === directory ? null : composeFile(above));
}

/**
 * Returns the relative path of the directory that contains the default Compose file, such as '.' or '..', or null if
 * there is none.
 */
export function composeDirectory(): string | null {
  const found = composeFile();
  return found === null ? null : path.relative(process.cwd(), path.dirname(found)) || '.';
}

/**
 * Converts a file path to a source name, which records the file that objects were applied from. If the path is too
 * long, only its end is kept, plus a hash that keeps the name unique.
 */
function sourceNameOf(file: string): string {
  if (file.length <= sourceCharsMax) return file;
  const hash = createHash('sha256').update(file).digest('hex').slice(0, 12);
  return `${hash}…${file.slice(sourceCharsMax / -2)}`;
}

function plain(params: Params): DesiredInput {
  return { params, notes: [], send: () => Promise.resolve() };
}

/** Resolves a `--file` argument. For a directory, returns the Compose file in it. */
function named(file: string): string | null {
  const isDirectory = file !== '-' && existsSync(file) && statSync(file).isDirectory();
  return isDirectory ? composeFileIn(file) : file;
}

function composeFileIn(directory: string): string | null {
  const files = composeNames.map((name) => path.join(directory, name));
  return files.find((file) => existsSync(file)) ?? null;
}

const dockerfileBytesMax = 1 << 20;

/**
 * Returns an error message with a command that creates a Compose file for the directory's Dockerfile, or null if there
 * is no Dockerfile.
 */
function dockerfileHint(directory: string): string | null {
  const file = path.join(directory, 'Dockerfile');
  if (!existsSync(file)) return null;
  const name = path.basename(path.resolve(directory)).toLowerCase();
  const service = name.replaceAll(/[^a-z0-9]+/g, '-').replaceAll(/^-|-$/g, '') || 'app';
  const port = exposedIn(file);
  const ports = port === null ? '' : `, ports: ["${port}:${port}"]`;
  const text = `services: { ${service}: { build: .${ports} } }`;
  const target = path.join(path.relative(process.cwd(), directory), 'compose.yaml');
  return `found a Dockerfile but no Compose file that describes how to run it: create one with \`echo ${shellQuote(text)} >${shellQuote(target)}\`, then apply it`;
}

/** Returns the first port that the Dockerfile exposes, or null if there is none or it is a variable. */
function exposedIn(file: string): string | null {
  if (statSync(file).size > dockerfileBytesMax) return null;
  const [, port] = /^\s*EXPOSE\s+(\d{1,5})\b/im.exec(readFileSync(file, 'utf8')) ?? [];
  return port ?? null;
}
