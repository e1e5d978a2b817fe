/**
 * `trellis project catalog` and `project templates`. A catalog's repository is read only when an admin asks, and the
 * cluster keeps a copy of its templates.
 */
import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { compareText } from '../../../crdt/codec.ts';
import { nearest } from '../../../crdt/file/file-tree.ts';
import { decodeLeniently } from '../../../crdt/file/file-text.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { invalid, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { isComposeText } from '../../../daemon/compose/compose-text.ts';
import { ensureBlob, replicaHostsOf } from '../../../daemon/member/blob-replicas.ts';
import { editDocument, tryDocument } from '../../../daemon/operations/edit-document.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { gitProjects } from '../../git/service.ts';
import type { CatalogRow, TemplateList, TemplateRow } from '../answers.ts';
import type commands from '../commands.ts';
import { catalogPut, type Catalog } from '../schema.ts';

/** The conversion blocks the daemon. */
const templateBytesMax = 128 << 10;
const [templatesMax, catalogBytesMax, catalogsMax] = [2_000, 16 << 20, 20];
const usualPaths = ['templates/compose', 'templates', '.'];

export interface Template extends TemplateRow {
  readonly text: string;
  /** The port of its main service, or ''. */
  readonly port: string;
  /** Set if the catalog's authors have withdrawn it. */
  readonly isIgnored: boolean;
}

type Files = readonly (readonly [name: string, text: string])[];

export async function changeCatalog(
  context: OperationContext,
  tools: HostTools,
  given: ParamsOf<(typeof commands)['project catalog']>,
): Promise<CatalogRow> {
  const [node, { name }] = [nodeOf(context), given];
  const { catalogs } = node.envView();
  const known = catalogs?.get(name);
  const url = given.url?.trim() ?? known?.url;
  if (url === undefined || (given.rm && known === undefined))
    throw notFound('catalog', name, 'trellis project templates');
  const removal = { message: `remove catalog ${name}`, puts: [catalogPut(name, null)] };
  if (given.rm) {
    await editDocument(context, removal);
    return rowOf(name, known!);
  }
  if (known === undefined && (catalogs?.size ?? 0) >= catalogsMax)
    refuse(
      `the limit is ${catalogsMax} catalogs`,
      'remove one with `trellis project catalog NAME --rm`',
    );
  const kept = known?.url === url ? known : undefined;
  const source = { url, branch: given.branch ?? kept?.branch, credentials: given.credentials };
  const directories = tools.plugin(gitProjects.directoriesKey);
  const catalog = await gitProjects.readRepository(
    context,
    directories,
    source,
    async (checkout) => {
      const path = given.path ?? kept?.path;
      const found = await findTemplates(
        context,
        checkout.tree,
        path === undefined ? usualPaths : [path],
      );
      const { hash } = await context.blobs.put(Buffer.from(JSON.stringify(found.files)));
      const count = templatesIn(name, found.files).filter(({ isIgnored }) => !isIgnored).length;
      return {
        url,
        branch: checkout.branch,
        commit: checkout.commit,
        path: found.path,
        blob: hash,
        count,
      };
    },
  );
  const message = `catalog ${name}: use commit ${catalog.commit.slice(0, 8)} of ${url}`.slice(
    0,
    400,
  );
  const edit = { message, puts: [catalogPut(name, catalog)] };
  tryDocument(context, edit);
  for (const host of replicaHostsOf(catalog.blob, node.hosts()))
    await context
      .remote(host, callOf('image/keep', { blobs: [catalog.blob] }))
      .catch((error: unknown) =>
        context.progress(`${warningMark}a host has no copy of the catalog: ${reasonOf(error)}`),
      );
  await editDocument(context, edit);
  return rowOf(name, catalog);
}

function rowOf(name: string, { blob: _blob, ...catalog }: Catalog): CatalogRow {
  return { name, ...catalog };
}

/** Reads the first directory that has Compose files. It follows no link that leaves the repository. */
async function findTemplates(
  context: OperationContext,
  tree: string,
  paths: readonly string[],
): Promise<{ readonly path: string; readonly files: Files }> {
  const root = await realpath(tree);
  for (const path of paths) {
    const directory = await orNull(realpath(join(root, path)));
    if (
      directory === null ||
      !isAtOrBelow(directory, root) ||
      !(await stat(directory)).isDirectory()
    )
      continue;
    const entries = await readdir(directory, { withFileTypes: true });
    const files = new Map<string, string>();
    let bytes = 0;
    for (const entry of entries.toSorted((a, b) => compareText(a.name, b.name))) {
      const [, name] = /^([\w.-]{1,100})\.ya?ml$/.exec(entry.name) ?? [];
      if (name === undefined || !entry.isFile()) continue;
      const { size } = await stat(join(directory, entry.name));
      if (size > templateBytesMax) {
        context.progress(
          `${warningMark}${entry.name} is left out, because it exceeds ${templateBytesMax >> 10} KiB`,
        );
        continue;
      }
      if ((bytes += size) > catalogBytesMax || files.size === templatesMax)
        throw invalid(
          `a catalog is limited to ${templatesMax} templates and ${catalogBytesMax >> 20} MiB`,
        );
      const text = decodeLeniently(await readFile(join(directory, entry.name)));
      if (isComposeText(text)) files.set(name, text);
    }
    if (files.size > 0) return { path, files: [...files] };
  }
  refuse(
    `the repository has no Compose files in ${paths.join(', ')}`,
    'name their directory with --path',
  );
}

function templatesIn(catalog: string, files: Files): readonly Template[] {
  return files.map(([name, text]) => {
    const field = (key: string): string =>
      (new RegExp(`^#[ \\t]*${key}:(.*)`, 'm').exec(text)?.[1] ?? '').trim().slice(0, 300);
    const url = field('documentation');
    return {
      name: `${catalog}/${name}`,
      description: field('slogan'),
      category: field('category'),
      tags: field('tags')
        .split(/\s*,\s*/)
        .filter(Boolean),
      url: /^https?:\/\/\S+$/.test(url) ? url : '',
      port: /^\d+/.exec(field('port'))?.[0] ?? '',
      isIgnored: field('ignore') === 'true',
      text,
    };
  });
}

async function templatesOf(
  context: OperationContext,
  name: string,
  { blob }: Catalog,
): Promise<readonly Template[]> {
  await ensureBlob(context.blobs, blob, context.signal).catch((error: unknown) => {
    context.signal.throwIfAborted();
    refuse(
      `no host that is online has the templates of catalog ${name}: ${reasonOf(error)}`,
      `read them again with \`trellis project catalog ${name}\``,
    );
  });
  return templatesIn(name, JSON.parse(await readFile(context.blobs.path(blob)!, 'utf8')) as Files);
}

export function templateRow({ name, description, category, tags, url }: TemplateRow): TemplateRow {
  return { name, description, category, tags, url };
}

export async function listTemplates(
  context: OperationContext,
  word: string,
): Promise<TemplateList> {
  const view = nodeOf(context).envView();
  const [catalogs, templates] = [[] as TemplateList['catalogs'][number][], [] as TemplateRow[]];
  for (const [name, catalog] of view.catalogs ?? []) {
    let problem: string | null = null;
    const all = await templatesOf(context, name, catalog).catch((error: unknown) => {
      problem = reasonOf(error);
      return [];
    });
    catalogs.push({ ...rowOf(name, catalog), problem });
    templates.push(...all.filter(({ isIgnored }) => !isIgnored).map(templateRow));
  }
  const isMatch = ({ name, description, category, tags }: TemplateRow): boolean =>
    [name, description, category, ...tags].join(' ').toLowerCase().includes(word.toLowerCase());
  return { catalogs, templates: templates.filter(isMatch) };
}

/** Finds a template by CATALOG/NAME. */
export async function findTemplate(context: OperationContext, name: string): Promise<Template> {
  const [catalogName = ''] = name.split('/');
  const catalog = nodeOf(context).envView().catalogs?.get(catalogName);
  if (catalog === undefined)
    throw notFound('file or catalog', catalogName, 'trellis project templates');
  const all = await templatesOf(context, catalogName, catalog);
  const found = all.find((one) => one.name === name);
  if (found !== undefined) return found;
  const near = nearest(
    name,
    all.map((one) => one.name),
  );
  throw notFound('template', name, `trellis project templates ${near ?? ''}`.trim());
}
