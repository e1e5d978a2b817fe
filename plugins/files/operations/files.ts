/** `trellis file …`: lists this environment's configuration files, renders one for a host, and sets a file's content. */
import { z } from 'zod';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { hasBody, type ConfigFile, type FileBody } from '../../../crdt/files/model.ts';
import { fileNameError } from '../../../crdt/files/names.ts';
import { resolveName, knownNames } from '../../../crdt/files/references.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { inlineError } from '../../../crdt/kinds/file-body.ts';
import { commandSource, objectToLeaves } from '../../../crdt/kinds/object.ts';
import { ClusterError, invalid, refuse } from '../../../daemon/base/errors.ts';
import commands from '../commands.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { configOperations } from './config.ts';
import { editValueOrFile } from './file-edits.ts';
import type { FileDetails, FileRow, FileText } from './files-answers.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { contentOf } from '../../../daemon/plan/files/file-content.ts';
import { listsFor } from '../../../daemon/plan/files/member-lists.ts';
import { namesIn } from '../../../daemon/plan/files/liquid.ts';
import { ValueResolver } from '../../../daemon/plan/files/resolve-values.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { removeObject } from '../../../daemon/operations/desired/remove-objects.ts';

const putParams = { text: z.string().optional() };
type NewBody = ParamsOf<(typeof commands)['file put'], typeof putParams>;

export const filesOperations: readonly Operation[] = [
  ...configOperations,
  handle(commands['file ls'], (context, given) => {
    const node = nodeOf(context, given);
    return rowsOf(node, [...node.envView().configFiles.values()]);
  }),
  handle(commands['file show'], (context, given) => detailsOf(nodeOf(context, given), given)),
  handle(commands['file rm'], (context, given) =>
    removeObject(context, given, { kind: 'file', name: given.name }),
  ),
  handle(commands['file put'], {
    params: putParams,
    run: (context, given) => {
      const { name } = given;
      const puts = bodyPuts(context, name, bodyOf(nodeOf(context, given), given));
      const of = { configFiles: [{ name }] };
      return editValueOrFile(context, given, { message: `put file ${name}`, puts, of });
    },
  }),
];

function rowsOf(node: NodeApi, files: readonly ConfigFile[]): FileRow[] {
  const mounts = Map.groupBy(
    [...node.envView().services.values()].flatMap(({ name: service, files: own = [] }) =>
      own.map((one) => ({ ...one, service })),
    ),
    ({ file }) => file,
  );
  return files.map((file) => {
    const { name, variants = [], onChange, drift, mode, owner, path, role = '', source } = file;
    return {
      name,
      kind: hasBody(file) ? toFileText(file).kind : null,
      variants: variants.length,
      onChange,
      drift,
      mode,
      owner,
      mounts: (mounts.get(name) ?? []).map(({ service, mount }) => ({ service, mount })),
      onHosts: path === undefined ? null : { path, role },
      source,
    };
  });
}

function toFileText({ template, content, blob }: FileBody): FileText {
  const kind = template === undefined ? 'content' : 'template';
  return { kind, text: template ?? content ?? null, blob: blob ?? null };
}

/** Returns a file's details. Throws NOT_FOUND, or CONFLICT if the file cannot be rendered for the host. */
function detailsOf(
  node: NodeApi,
  { name, host }: ParamsOf<(typeof commands)['file show']>,
): FileDetails {
  const file = node.envView().configFiles.get(name);
  if (file === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'file', name, list: 'trellis file ls' });
  const texts = [
    ...(file.variants ?? []).map((one) => ({ ...toFileText(one), when: one.when })),
    ...(hasBody(file) ? [{ ...toFileText(file), when: null }] : []),
  ];
  const details = { ...rowsOf(node, [file])[0]!, texts };
  if (host === undefined) return details;
  const { name: hostName, meta } = findHost(node, host);
  const [inputs, planned] = [node.planInputs(), node.committedPlan()?.plan.placements];
  const given = new ValueResolver(inputs).forFile(name);
  const lists = listsFor(file, { inputs, planned, members: node.hosts() });
  const content =
    'lack' in given
      ? { fault: given.lack }
      : contentOf(file, given, { env: node.env, name: hostName, meta, ...lists });
  if ('fault' in content)
    refuse(content.fault, `run \`trellis file show ${name}\` to check its content`);
  return { ...details, filled: { host: hostName, text: null, blob: null, ...content } };
}

/** Validates the new content of a file. Throws INVALID. */
function bodyOf(node: NodeApi, { name, text, blob, as }: NewBody): FileBody {
  const nameFault = fileNameError(name);
  if (nameFault !== null) throw invalid(`a file name ${nameFault}`);
  if ((text === undefined) === (blob === undefined))
    throw invalid('specify exactly one of the parameters `text` and `blob`');
  const known = node.envView().configFiles.get(name);
  const isTemplate = as === undefined ? known?.template !== undefined : as === 'template';
  if (text === undefined && isTemplate)
    throw invalid(
      `${name} is a template, which must be text of at most 64 kB; add --as content to store it as plain content`,
    );
  if (text === undefined) return { blob: blob as Hash };
  const fault = inlineError(text);
  if (fault !== null) throw invalid(`the text ${fault}`);
  if (!isTemplate) return { content: text };
  const wrong = templateError(node, text);
  if (wrong !== null) throw invalid(`template ${name}, ${wrong}`);
  return { template: text };
}

/** Validates a template's syntax and references, even if nothing uses the file yet. */
function templateError(node: NodeApi, template: string): string | null {
  const found = namesIn(template);
  if ('fault' in found) return found.fault;
  const { values, secrets, services } = node.envView();
  const known = {
    ...knownNames(values.keys(), secrets.values()),
    services: new Map(
      [...services].map(([name, { ports }]) => [name, ports.map((one) => one.name)]),
    ),
  };
  for (const { parts, line } of found.names) {
    const meant = resolveName(parts, known);
    if ('fault' in meant) return `line ${line}: ${meant.fault}`;
  }
  return null;
}

function bodyPuts(context: OperationContext, name: string, body: FileBody): readonly LeafPut[] {
  const node = nodeOf(context);
  const known = node.envView().configFiles.get(name);
  if (known !== undefined)
    return (['template', 'content', 'blob'] as const)
      .filter((field) => known[field] !== body[field])
      .map((field) => ({ object: known.id, pointer: `/${field}`, value: body[field] ?? null }));
  const object = objectIds(context, node)('file', name);
  const leaves = objectToLeaves('file', { name, source: commandSource, ...body });
  return [
    ...[...leaves].map(([pointer, value]) => ({ object, pointer, value })),
    { object: 'names', pointer: pointerOf('file', name), value: object },
  ];
}
