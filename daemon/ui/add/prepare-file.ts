/**
 * Converts a file uploaded in the browser into parameters for `desired/apply`. Compose files are parsed the same way as
 * in the CLI.
 */
import { isComposeText } from '../../compose/compose-text.ts';
import { readProject, type ComposeClient } from '../../compose/read-project.ts';
import { callApi, type SendInput } from '../data/api.ts';
import { ExtraFiles, type ExtraFile } from '../../compose/extra-files.ts';
import { nameOf, type PreparedFile } from './file-plan.ts';
import { base64 } from '../data/bytes.ts';
import type { ProjectImages } from '../../compose/file-input.ts';
import { ClusterError } from '../../base/errors.ts';
import type { ClientLine } from '../../answers/wire.ts';
import type { Params } from '../client/api.ts';

export interface UploadedFile {
  readonly text: string;
  /** The file name, or '' for pasted text. */
  readonly fileName: string;
  readonly beside: readonly ExtraFile[];
  /**
   * For a file in Trellis's own format, the path or name to record as the owner of its objects, or '' to leave them
   * without an owning file.
   */
  readonly source: string;
  readonly choices: Choices;
}

/** The options that the user has set for a Compose file. */
export interface Choices {
  readonly project?: string;
  readonly role?: string;
  readonly beginOn?: string;
  readonly empty?: boolean;
  readonly secret?: readonly string[];
  readonly plain?: readonly string[];
  readonly keepSecrets?: boolean;
}

/**
 * The owner recorded for objects that were created by CLI commands rather than by a file. The first file that defines
 * such an object takes it over.
 */
const commandSource = 'command';

/** The Compose code checks its parameters itself, against the same definitions. */
export const composeCall: ComposeClient['call'] = (name, params) => callApi(name, params as never);

/** Prepares an edited Compose file for applying. `was` is the project's Compose file before the edit. */
export async function prepareEditedFile(
  project: string,
  was: string,
  text: string,
): Promise<PreparedFile<'desired/apply'>> {
  const file = { fileName: 'compose.yaml', beside: [], source: '', choices: { project } };
  // The original text must convert to exactly what is applied, even if that includes readable passwords.
  const before = await prepareFile({ ...file, text: was, choices: { project, plain: ['*'] } });
  const after = await prepareFile({ ...file, text });
  const known = new Set(before.notes);
  return {
    ...after,
    params: { ...after.params, was: before.params.text },
    notes: after.notes.filter((note) => !known.has(note)),
  };
}

export async function prepareFile(given: UploadedFile): Promise<PreparedFile<'desired/apply'>> {
  const { text, source } = given;
  const fileName = nameOf(given.fileName);
  if (!isComposeText(text))
    return { params: { text, fileName, source: source || commandSource }, notes: [] };
  const files = new ExtraFiles(given.beside);
  const bringer: ComposeClient = {
    params: { ...given.choices },
    isApplied: true,
    files,
    variables: {},
    call: composeCall,
    placeOf: (_ground, _made, services) => ({
      project: { directory: null, services, isOthers: false },
      refusal: null,
    }),
  };
  const file = { text, fileName, directory: '', isPipe: true, isChosen: true };
  const { params: read, project, notes, inFile, images, report } = await readProject(bringer, file);
  const { profiles, secretChoices } = project ?? {};
  const lookups = images && (await checkImages(images));
  const params = { ...read, text: String(read['text']), profiles, secretChoices, ...lookups };
  const send = async (onProgress: (text: string) => void): Promise<void> => {
    const named = [...files.packed].filter(([hash]) => params.text.includes(hash));
    for (const [hash, archive] of named) {
      onProgress(`Uploading files to the cluster (${named.length} total)…`);
      await upload(hash, archive);
    }
  };
  // Warn about mounted directories that were not uploaded and will start empty. That is fine if the service only writes
  // to them, but a mistake if it expects files there.
  const empty = [...files.missing].map(
    (path) => `${path} will start empty; upload the directory if the service needs its contents`,
  );
  return { params, notes: [...notes, ...empty], report, send, inFile };
}

/** The chunk size, chosen so that a base64-encoded chunk and its JSON wrapper fit in one request. */
const pieceBytes = 90_000;

/** Uploads an archive to the cluster in chunks. The archive is identified by its hash. */
async function upload(hash: string, archive: Uint8Array): Promise<void> {
  const ending = new AbortController();
  const { signal } = ending;
  const feed = async (sendInput: SendInput): Promise<void> => {
    let seq = 0;
    const send = (line: ClientLine) => sendInput({ seq: seq++, lines: [line] });
    for (let at = 0; at < archive.length; at += pieceBytes)
      await send({ type: 'input', bytes: base64(archive.subarray(at, at + pieceBytes)) });
    await send({ type: 'end' });
  };
  const onOpen = (send: SendInput): void => {
    feed(send).catch((error: unknown) => ending.abort(error));
  };
  await callApi('file/put', { hash }, { signal, onOpen });
}

/**
 * Returns the `desired/apply` parameter that tells the daemon how to look up each image. Throws CONFLICT if an image
 * must be built first, because the browser cannot build images.
 */
export async function checkImages({
  builds,
  looks,
}: Pick<ProjectImages, 'builds' | 'looks'>): Promise<Pick<Params<'desired/apply'>, 'looks'>> {
  if (builds.length > 0) {
    const held = new Set((await callApi('image/ls', {})).map(({ reference }) => reference));
    const left = builds.filter(({ image }) => !held.has(image));
    const asked = left.filter(({ isFallback }) => isFallback).map(({ image }) => image);
    const found = asked.length === 0 ? [] : (await callApi('image/find', { images: asked })).found;
    const known = new Set(found.map(({ image }) => image));
    const missing = left.filter(({ image }) => !known.has(image));
    if (missing.length > 0)
      throw new ClusterError('CONFLICT', {
        reason: `${missing.map(({ service }) => service).join(', ')} must be built, but the web UI cannot build images`,
        todo: 'deploy the project from a Git repository, or run `trellis apply` in its directory on one of the hosts',
      });
  }
  return looks.size === 0 ? {} : { looks: Object.fromEntries(looks) };
}
