/** The state of the form that adds a file: the file's text, the additional files and the user's options. */
import { signal } from '@preact/signals';
import { decodeFile } from '../../../crdt/file/file-text.ts';
import { reasonOf } from '../../base/errors.ts';
import { discard, draft } from '../data/drafts.ts';
import { store } from '../data/store.ts';
import type { ExtraFile } from '../../compose/extra-files.ts';
import type { UploadedFile, Choices } from './prepare-file.ts';
import { isComposeText } from '../../compose/compose-text.ts';
import { convertDockerRun, isDockerRun } from './docker-run.ts';
import { splitMainFile, readFiles, type ChosenFiles } from './dropped.ts';
import type { PreparedFile, FilePlan, ApplyOptions } from './file-plan.ts';
import { withoutSecrets } from './secrets.ts';
import { words } from './form-file.ts';
import { type Variables } from '../../../crdt/compose/variables.ts';
import { type ProjectNeeds } from '../../answers/project-needs.ts';

export const begin = 'new file.';

/**
 * The files uploaded along with the main file. They are never saved in drafts, because they can be large and may
 * contain secrets.
 */
export const beside = signal<readonly ExtraFile[]>([]);
/**
 * Counts changes to the files uploaded along with the main file, so that an outdated plan can be detected. Comparing
 * names and sizes would miss a file that was replaced by one of the same size.
 */
let extraFileChanges = 0;
beside.subscribe(() => {
  extraFileChanges++;
});
/** Values to add to `.env`. They may be secrets, and so are not saved in drafts. */
export const variables = signal<Variables>({});
variables.subscribe(() => {
  extraFileChanges++;
});
/** Warnings about parts of a `docker run` command that could not be converted. */
export const notes = signal<readonly string[]>([]);
/** The error to show when a file or command could not be read. */
export const problem = signal<string | null>(null);

export function fields() {
  const secret = draft(`${begin}secret`, '', withoutSecrets);
  return {
    text: draft(`${begin}text`, '', (text) => withoutSecrets(text, words(secret.value))),
    /** The file name, or '' for pasted text. */
    fileName: draft(`${begin}name`),
    source: draft(`${begin}source`),
    project: draft(`${begin}project`),
    role: draft(`${begin}role`),
    beginOn: draft(`${begin}begin on`),
    isEmpty: draft(`${begin}is empty`),
    /** The names to store as secrets, and those to keep readable. */
    secret,
    plain: draft(`${begin}plain`, '', withoutSecrets),
    keepsSecrets: draft(`${begin}keeps secrets`),
  };
}

export function forget(): void {
  discard(begin);
  beside.value = [];
  variables.value = {};
  notes.value = [];
}

export function sourcesOf(fileName: string): readonly string[] {
  if (fileName === '') return [];
  const sources = store.services.all().map(({ source }) => source);
  return [...new Set(sources)].filter((source) => source.split('/').at(-1) === fileName);
}

/**
 * Returns the path or name under which to apply the file, which determines the existing objects that it owns. If
 * exactly one previously applied file has the same file name, that file's path is used unless the user chooses
 * otherwise.
 */
function sourceNow(): string {
  const { source, fileName } = fields();
  const known = sourcesOf(fileName.value);
  if (source.value !== '' && [...known, fileName.value].includes(source.value)) return source.value;
  const [only, ...others] = known;
  return only !== undefined && others.length === 0 ? only : fileName.value;
}

function choicesNow(): Choices {
  const { project, role, beginOn, isEmpty, secret, plain, keepsSecrets } = fields();
  const entered = Object.entries({ project, role, beginOn })
    .map(([name, { value }]) => [name, value.trim()] as const)
    .filter(([, text]) => text !== '');
  return {
    ...Object.fromEntries(entered),
    ...(isEmpty.value === '' ? {} : { empty: true }),
    ...(keepsSecrets.value === '' ? {} : { keepSecrets: true }),
    secret: words(secret.value),
    plain: words(plain.value),
  };
}

function withVariables(files: readonly ExtraFile[]): readonly ExtraFile[] {
  const lines = Object.entries(variables.value).flatMap(([name, value]) =>
    value === '' ? [] : `${name}="${value.replaceAll(/["\\$]/g, '\\$&')}"`,
  );
  if (lines.length === 0) return files;
  const chosen = files.find(({ path }) => path === '.env');
  const decoded = chosen === undefined ? { text: '' } : decodeFile(chosen.bytes);
  // The preview reports a file that cannot be decoded.
  if ('fault' in decoded) return files;
  const bytes = new TextEncoder().encode([decoded.text, ...lines].filter(Boolean).join('\n'));
  return [...files.filter((file) => file !== chosen), { path: '.env', bytes }];
}

export function fileNow(): UploadedFile {
  const { text, fileName } = fields();
  return {
    text: text.value,
    fileName: fileName.value,
    beside: withVariables(beside.value),
    source: sourceNow(),
    choices: choicesNow(),
  };
}

/** Finds the variables and services of the Compose file, without the values that were typed. */
export async function findNeeds(): Promise<ProjectNeeds | null> {
  const { text, project } = fields();
  if (!isComposeText(text.peek())) return null;
  const { needsOf } = await import('./file-needs.ts');
  return await needsOf(text.peek(), beside.peek(), project.peek().trim());
}

/** Returns a fingerprint of the form's input, which changes whenever the user edits anything. */
export function fingerprint(file: UploadedFile): string {
  return JSON.stringify({ ...file, beside: extraFileChanges });
}

/** Computes the plan. A `docker run` command is first converted to a Compose file, so that the user can review it. */
export async function previewFile(plan: FilePlan, more?: ApplyOptions): Promise<void> {
  const { text } = fields();
  problem.value = null;
  if (isDockerRun(text.peek())) {
    const made = convertDockerRun(text.peek());
    if ('fault' in made) {
      problem.value = made.fault;
      return;
    }
    text.value = made.text;
    notes.value = made.notes;
  }
  const file = fileNow();
  const bring = async (): Promise<PreparedFile> => {
    const { prepareFile } = await import('./prepare-file.ts');
    return await prepareFile(file);
  };
  await plan.look(fingerprint(file), bring, more);
}

/** Adds files that the user selected or dropped. */
export async function add(files: Promise<ChosenFiles>): Promise<void> {
  const { text, fileName } = fields();
  problem.value = null;
  try {
    const { main, beside: others } = splitMainFile(
      await readFiles(await files),
      isComposeText(text.peek()),
    );
    const paths = new Set(others.map(({ path }) => path));
    beside.value = [...beside.peek().filter(({ path }) => !paths.has(path)), ...others];
    if (main === null) return;
    const decoded = decodeFile(main.bytes);
    if ('fault' in decoded) throw new RangeError(`${main.path}: ${decoded.fault.words}.`);
    text.value = decoded.text;
    fileName.value = main.path;
    notes.value = [];
  } catch (error) {
    // The browser could not read a file, or the files exceed the upload limits.
    problem.value = reasonOf(error);
  }
}
