/**
 * Determines the files and variables of a Compose project: the files given explicitly, or else those in COMPOSE_FILE,
 * or else the directory's Compose file and its override file.
 */
import { readAllVariables } from '../../crdt/compose/env-text.ts';
import type { ComposeText } from '../../crdt/compose/parse-file.ts';
import { directoryOf, joined, relativePath, shownPath } from '../../crdt/compose/paths.ts';
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import type { ComposeWarning } from '../../crdt/compose/warnings.ts';
import type { FileError } from '../../crdt/file/file-tree.ts';
import type { Variables } from '../../crdt/compose/variables.ts';
import { ClusterError, invalid } from '../base/errors.ts';

export interface ComposeFile extends ComposeText {
  /** The file's directory, or '' if it is unknown. */
  readonly directory: string;
  readonly isPipe: boolean;
  /** Whether the file was found automatically, in which case COMPOSE_FILE and override files also apply. */
  readonly isChosen: boolean;
  /** Additional files to merge over this one. */
  readonly more?: readonly ComposeText[];
  /** Env files to use instead of `.env`. */
  readonly envFiles?: readonly ComposeText[];
}

export interface ProjectTexts {
  readonly first: ComposeText;
  readonly more: readonly ComposeText[];
  /** The base directory for paths in the files, relative to the project directory. */
  readonly base: string;
  readonly variables: Variables;
  /** The env files that the variables were read from. */
  readonly envFiles: readonly ComposeText[];
  readonly warnings: readonly ComposeWarning[];
  readonly errors: readonly FileError[];
}

/** Collects a project's files and variables. Throws if a specified file is missing. */
export function projectTexts(
  files: ProjectFiles,
  file: ComposeFile,
  caller: Variables,
): ProjectTexts {
  const own = file.envFiles ?? fileIn(files, '', '.env');
  const textsOf = (texts: readonly ComposeText[], base: string, envFiles = own): ProjectTexts => {
    const { ok: variables, warnings, errors } = readAllVariables(envFiles, caller);
    return { first: texts[0]!, more: texts.slice(1), base, variables, envFiles, warnings, errors };
  };
  const names = file.isChosen ? filesNamed(readAllVariables(own, caller).ok, file.directory) : [];
  if (names.length === 0) {
    if (file.fileName === '')
      throw new ClusterError('USAGE', {
        reason: 'no Compose file found; specify a file or directory with --file',
        command: 'apply',
      });
    const { text, fileName, more = [] } = file;
    const override = file.isChosen ? overrideOf(files) : [];
    const isNamed = more.some((one) => one.fileName === hintsName);
    const hints = isNamed || (file.isPipe && !file.isChosen) ? [] : fileIn(files, '', hintsName);
    return textsOf([{ text, fileName }, ...override, ...hints, ...more], '');
  }
  const texts = names.map((name) => {
    const text = files.text(name);
    if (text !== null) return { text, fileName: shownPath(name) };
    throw invalid(`COMPOSE_FILE refers to ${shownPath(name)}, which does not exist`);
  });
  const base = directoryOf(names[0] ?? '');
  // The first file's directory is the project directory, so its `.env` applies too.
  const more = base === '' || file.envFiles !== undefined ? [] : fileIn(files, base, '.env');
  return textsOf([...texts, ...fileIn(files, base, hintsName)], base, [...more, ...own]);
}

function fileIn(files: ProjectFiles, base: string, name: string): readonly ComposeText[] {
  const path = joined(base, name);
  const text = files.text(path);
  return text === null ? [] : [{ text, fileName: shownPath(path) }];
}

function filesNamed(variables: Variables, directory: string): readonly string[] {
  const separator = variables['COMPOSE_PATH_SEPARATOR'] || ':';
  const listed = (variables['COMPOSE_FILE'] ?? '').split(separator).map((name) => name.trim());
  return listed
    .filter((name) => name !== '')
    .map((name) =>
      name.startsWith('/') && directory !== '' ? relativePath(directory, name) : joined('', name),
    );
}

const hintsName = 'trellis.hints.yaml';
const overrides = ['yaml', 'yml'].flatMap((end) => [
  `compose.override.${end}`,
  `docker-compose.override.${end}`,
]);

/** Returns the override file that Docker Compose merges automatically when no files are specified. */
function overrideOf(files: ProjectFiles): readonly ComposeText[] {
  const fileName = overrides.find((name) => files.kind(name) === 'file');
  const text = fileName === undefined ? null : files.text(fileName);
  return fileName === undefined || text === null ? [] : [{ text, fileName }];
}
