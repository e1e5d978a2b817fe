/** Reads the files that Docker Compose started a project from, with the hints that keep a later `apply` the same. */
import { statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { parseDocument } from 'yaml';
import { objectsIn } from '../../crdt/compose/export/objects.ts';
import type { ProxyFacts } from '../../crdt/compose/proxies/proxy-facts.ts';
import type { Service } from '../../crdt/objects.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { composeLabel, type Container } from './originals.ts';
import { assertOwnFile, withTrustedPaths } from './trusted-paths.ts';
import { projectDirectory } from '../../daemon/cli/compose/project-directory.ts';
import { readProject, type ComposeClient } from '../../daemon/compose/read-project.ts';
import type { DesiredInput } from '../../daemon/compose/file-input.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { selfHost } from '../../daemon/member/self.ts';

export const hintsName = 'trellis.hints.yaml';

export interface Request {
  readonly project: string;
  /** The project's name in Docker Compose. */
  readonly name: string;
  readonly role: string | undefined;
  readonly profile: readonly string[] | undefined;
  readonly containers: readonly Container[];
  readonly sitesFromLabels: boolean;
  readonly proxy?: ProxyFacts;
  /** The services of the reverse proxy that sites replace. */
  readonly replaced: readonly string[];
  /** The host directories that are copied into the project. */
  readonly imported: readonly string[];
}

export interface ProjectFiles extends DesiredInput {
  readonly directory: string;
  readonly services: readonly Service[];
  readonly sites: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  /** The change to the hints file, if it needs one. */
  readonly hints: readonly [path: string, text: string, previous: string] | null;
  /** The arguments with which `trellis apply` reads the same files. */
  readonly applyArguments: readonly string[];
}

/** Reads the Compose files that the newest container names. */
function startedFrom({ project, containers }: Request) {
  const newest = containers.toSorted((a, b) => Date.parse(b.Created) - Date.parse(a.Created))[0]!;
  const directory = composeLabel(newest, 'project.working_dir');
  const pathsIn = (label: string): string[] =>
    composeLabel(newest, label)
      .split(',')
      .flatMap((name) => (name === '' ? [] : resolve(directory, name)));
  const [paths, envPaths] = [pathsIn('project.config_files'), pathsIn('project.environment_file')];
  const todo = `put it back, or run \`docker compose -p ${composeLabel(newest, 'project')} up -d --force-recreate\` in the directory that has it now`;
  const mounts = containers.flatMap(({ Mounts }) => Mounts);
  const files = withTrustedPaths(projectDirectory(directory), directory, mounts);
  const read = (path: string): { fileName: string; text: string } => ({
    fileName: relative(directory, path),
    text:
      files.text(path) ?? refuse(`${path}, from which ${project} was started, is missing`, todo),
  });
  const [first, ...more] = paths.map(read);
  if (first === undefined)
    refuse(`the containers of ${project} do not name their Compose file`, todo);
  if (dirname(paths[0]!) !== directory)
    refuse(
      `${project} was started with --project-directory`,
      `move ${basename(paths[0]!)} to ${directory}, and start it from there`,
    );
  return { directory, files, paths, envPaths, first, more, read };
}

export async function readFiles(
  context: OperationContext,
  request: Request,
): Promise<ProjectFiles> {
  const { project, role, profile } = request;
  const { directory, files, paths, envPaths, first, more, read } = startedFrom(request);
  assertOwnFile(join(directory, hintsName));
  const before = files.text(hintsName) ?? '';
  const hints = withHints(before, directory, request);
  const hintsText = hints ?? before;
  const node = nodeOf(context);
  const client: ComposeClient = {
    params: { project, role, profile, beginOn: selfHost(node).name, empty: true },
    isApplied: true,
    imported: request.imported,
    files,
    variables: { PWD: directory, HOME: /^\/home\/[^/]+/.exec(directory)?.[0] ?? '/root' },
    call: (name, params) => context.remote(node.self.host, callOf(name, params)),
    placeOf: (_info, _made, services) => ({
      project: { directory, services, isOthers: false },
      refusal: null,
    }),
  };
  const input = await readProject(client, {
    ...first,
    directory,
    isPipe: false,
    isChosen: false,
    more: hintsText === '' ? more : [...more, { fileName: hintsName, text: hintsText }],
    ...(envPaths.length > 0 && { envFiles: envPaths.map(read) }),
  });
  const text = String(input.params['text']);
  const { sites = {}, ...objects } = JSON.parse(text) as Partial<Pick<ProjectFiles, 'sites'>>;
  return {
    ...input,
    directory,
    services: objectsIn(JSON.stringify(objects)).services,
    sites,
    hints: hints === null ? null : [join(directory, hintsName), hints, before],
    applyArguments: [
      '--project',
      project,
      ...paths.flatMap((path) => ['-f', path]),
      ...envPaths.flatMap((path) => ['--env-file', path]),
    ],
    send: async () => {
      for (const [, archive] of files.archivesIn(text)) await context.blobs.put(archive);
    },
  };
}

function withHints(
  text: string,
  directory: string,
  { containers, sitesFromLabels, proxy, replaced }: Request,
): string | null {
  const hints = parseDocument(text);
  const [error] = hints.errors;
  if (error !== undefined)
    refuse(
      `${join(directory, hintsName)} is not valid: ${error.message.split('\n')[0]}`,
      'correct it',
    );
  // These may be too large to upload, and their copies are newer after the adoption.
  const adopted = containers
    .flatMap(({ Mounts }) => Mounts)
    .filter(
      ({ Type, RW, Source }) =>
        Type === 'bind' && RW && statSync(Source, { throwIfNoEntry: false })?.isDirectory(),
    )
    .map(({ Source }) => relative(directory, Source) || '.');
  if (adopted.length > 0) hints.setIn(['x-trellis', 'adopted'], [...new Set(adopted)].toSorted());
  if (sitesFromLabels) hints.setIn(['x-trellis', 'sitesFromLabels'], true);
  if (proxy !== undefined) hints.setIn(['x-trellis', 'proxy'], proxy);
  for (const name of replaced)
    hints.setIn(['services', name], { profiles: ['replaced-by-sites'], scale: 0 });
  if (text === '')
    hints.commentBefore =
      ' `trellis apply` merges this file into the Compose file. Keep the two together.';
  return adopted.length + replaced.length > 0 || sitesFromLabels || proxy ? String(hints) : null;
}
