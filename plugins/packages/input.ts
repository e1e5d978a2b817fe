/** Turns a package into desired state inside the daemon, so that the file that was signed is the one that is applied. */
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { parse } from 'yaml';
import { plainName } from '../../crdt/compose/project-name.ts';
import { decodeFile } from '../../crdt/file/file-text.ts';
import type { EnvView } from '../../crdt/model.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type commands from './commands.ts';
import { shippedNames } from './names.ts';
import { ExtraFiles } from '../../daemon/compose/extra-files.ts';
import { isComposeText } from '../../daemon/compose/compose-text.ts';
import { readProject, type ComposeClient } from '../../daemon/compose/read-project.ts';
import type { DesiredInput } from '../../daemon/compose/file-input.ts';
import { callOf } from '../../daemon/commands/call.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';
import { notFound } from '../../daemon/base/only-match.ts';

type Uploads = Partial<Record<'content' | 'signature', string | undefined>>;
export type Given = ParamsOf<typeof commands.import> & Uploads;
export type Converted = Readonly<{ text: string; source: string; firstRole?: string }>;

export function refuse(file: string, reason: string): never {
  throw new ClusterError('FILE_INVALID', { file, reason });
}

export function textOf(name: string, base64 = ''): string {
  const file = decodeFile(Buffer.from(base64, 'base64'));
  return 'text' in file ? file.text : refuse(name, file.fault.words);
}

export async function inputOf(context: OperationContext, given: Given): Promise<DesiredInput> {
  const { name, content, set: variables = {} } = given;
  const text =
    content === undefined ? shippedText(name, nodeOf(context).envView()) : textOf(name, content);
  const directory = plainName(name.replace(/\.\w+$/, ''));
  const hints = { fileName: 'the hints file', text: textOf('the hints file', given.hints) };
  if (!isComposeText(text)) {
    if (given.hints || given.envFile) refuse(name, '--hints and --env-file need a Compose file');
    const source = `package/${given.project ?? directory}`;
    return { params: { text, source }, notes: [], send: () => Promise.resolve() };
  }
  // The conversion blocks the daemon, so this limit is lower than that for other packages.
  if ((text + hints.text).length > 128 << 10)
    refuse(name, 'a Compose package and its hints are limited to 128 KiB');
  const files = new ExtraFiles([]);
  const call: ComposeClient['call'] = (operation, params) =>
    context.remote(nodeOf(context).self.host, callOf(operation, params));
  const place = { project: { directory: null, services: [], isOthers: false }, refusal: null };
  const client = { params: given, isApplied: true, files, variables, call, placeOf: () => place };
  const file = { text, fileName: name, directory, isPipe: true, isChosen: false, more: [hints] };
  const envFiles = [{ fileName: '.env', text: textOf('.env', given.envFile) }];
  const { images, params, ...made } = await readProject(client, { ...file, envFiles });
  const [other] = [...files.missing, ...images!.builds.map(() => 'a build context')];
  if (other) refuse(name, `it needs ${other}, but a package may use only images and named volumes`);
  const send = async (): Promise<void> => {
    for (const archive of files.packed.values()) await context.blobs.put(Readable.from([archive]));
  };
  return {
    ...made,
    send,
    params: { ...params, set: {}, looks: Object.fromEntries(images!.looks) },
  };
}

/** Selects a package from `data-services.yaml`. The group leaves out the packages that were imported separately. */
function shippedText(name: string, { services }: EnvView): string {
  if (!shippedNames.includes(name)) throw notFound('package', name, 'trellis help import');
  const text = readFileSync(`${import.meta.dirname}/data-services.yaml`, 'utf8');
  const { apiVersion, ...sections } = parse(text) as Record<string, Record<string, unknown>>;
  const isWanted = ([owner = '']: readonly string[]): boolean =>
    name === 'data-services' ? services.get(owner)?.source !== `package/${owner}` : owner === name;
  const { roles: _roles, ...others } = sections;
  for (const section of Object.values(name === 'data-services' ? others : sections))
    for (const key of Object.keys(section)) if (!isWanted(key.split('-'))) delete section[key];
  return JSON.stringify({ apiVersion, ...sections }, null, 1);
}
