/** `trellis git inspect`, which reads a commit as its deployment would. */
import { readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { ProjectFiles } from '../../../crdt/compose/project-files.ts';
import { readCompose } from '../../../crdt/compose/read.ts';
import { withExternalSecrets } from '../../../crdt/compose/secrets/uses.ts';
import type { Variables } from '../../../crdt/compose/variables.ts';
import { parseDesiredFile, type DesiredFile } from '../../../crdt/file/desired-file.ts';
import { settingsOf } from '../../../crdt/file/project-settings.ts';
import { listed } from '../../../crdt/listed.ts';
import { repositoryOf } from '../../../crdt/privileges/project-claims.ts';
import { ProjectScope } from '../../../crdt/privileges/project-scope.ts';
import type { GrantNeed, VariableNeed } from '../../../daemon/answers/project-needs.ts';
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { Confinement } from '../../../daemon/cli/compose/confinement.ts';
import { projectDirectory } from '../../../daemon/cli/compose/project-directory.ts';
import { composeNames } from '../../../daemon/compose/compose-text.ts';
import { warningNotes } from '../../../daemon/compose/file-messages.ts';
import { projectNeeds } from '../../../daemon/compose/project-needs.ts';
import { projectTexts, type ComposeFile } from '../../../daemon/compose/project-texts.ts';
import { envDoc } from '../../../daemon/node-api.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { outsideUses } from '../../../daemon/operations/projects/outside-uses.ts';
import type { GitInspection } from '../answers.ts';
import type commands from '../commands.ts';
import type { Checkout } from '../read-repository.ts';

export type InspectParams = ParamsOf<(typeof commands)['git inspect']>;

/** The files are parsed in the daemon, which does nothing else meanwhile. */
const fileBytesMax = 256 << 10;
const registryMsMax = 5_000;

export async function inspect(
  context: OperationContext,
  given: InspectParams,
  { tree, branch, commit, message }: Checkout,
): Promise<GitInspection> {
  const { project, set = {}, profiles = [] } = given;
  const paths = given.paths ?? [directoryOfComposeFile(tree)];
  const { files, file, confinement } = openProject(tree, paths, given.envFiles ?? []);
  const stored = settingsOf(nodeOf(context).envView(), project).variables;
  const texts = projectTexts(files, file, { PWD: file.directory });
  const needs = projectNeeds(files, texts, [...stored.keys()]);
  const values = { ...plainValues(stored), ...set };
  const required = needs.variables.filter((one) => one.state === 'required' && !values[one.name]);
  const assumed = { ...values, ...Object.fromEntries(required.map(({ name }) => [name, 'x'])) };
  // Until the caller gives values, assume that it will give those of a missing `env_file`.
  const open = given.set ? [] : needs.variables.filter(({ state }) => state === 'missing');
  const empty = Object.fromEntries(open.map(({ name }) => [name, '']));
  const variables = asStored([...stored.keys()], { ...empty, ...assumed }, needs.variables);
  const settings = { variables, overrides: {}, secrets: [], fromEnvFiles: [] };
  const made = readCompose({
    ...texts.first,
    ...texts,
    variables: projectTexts(files, file, { PWD: file.directory, ...assumed }).variables,
    files,
    profiles,
    directory: project,
    projectName: project,
    role: 'main',
    mayMove: true,
    secrets: { secret: [], plain: [], stored: {}, settings, protectsStored: true },
  });
  const found = { ...needs, project, branch, paths, commit, message, deployKey: null };
  if ('errors' in made) {
    // Missing values may be the cause, so these errors count only once the caller has given values.
    const isOpen = needs.variables.some(({ state }) => state === 'required' || state === 'missing');
    const errors = isOpen && given.set === undefined ? [] : made.errors;
    return { ...found, grants: [], problems: warningNotes(file.fileName, errors) };
  }
  const { builds } = made.ok.images;
  for (const build of builds) confinement.confineBuild(build, file.directory, true);
  const parsed = parseDesiredFile(withExternalSecrets(made.ok.text), file.fileName);
  const desired = (parsed as { readonly ok: DesiredFile }).ok;
  const { grants, privileges, refusals } = outsideUses(nodeOf(context), project, desired);
  const built = builds.map(({ image }) => image);
  const all = [...grants, ...(await privateImages(context, project, desired, built))];
  const isNew = !nodeOf(context).envView().storage.has(project);
  return {
    ...found,
    grants: [...new Map(all.map((one) => [`${one.kind} ${one.name}`, one])).values()],
    problems: [
      ...refusals.map((action) => `a repository may not ${action}`),
      ...(isNew ? privileges : []).map(
        (text) =>
          `${text}, which a repository can keep but not add; apply the file once with \`trellis apply\``,
      ),
    ],
  };
}

function plainValues(stored: ReadonlyMap<string, string | true>): Variables {
  return Object.fromEntries(
    [...stored].filter((pair): pair is [string, string] => pair[1] !== true),
  );
}

/** Returns the variables as the cluster will have them, with null for a secret. */
function asStored(
  stored: readonly string[],
  values: Variables,
  needs: readonly VariableNeed[],
): Readonly<Record<string, string | null>> {
  const isSecret = (name: string): boolean =>
    needs.some((one) => one.name === name && one.isSecret);
  const names = [...stored, ...Object.keys(values)];
  return Object.fromEntries(
    names.map((name) => [name, isSecret(name) ? null : (values[name] ?? null)]),
  );
}

/** Returns the top directory if it has a Compose file, or else the only directory that does. */
function directoryOfComposeFile(tree: string): string {
  const subdirectories = (path: string): string[] =>
    readdirSync(join(tree, path), { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && !entry.name.startsWith('.'))
      .map((entry) => join(path, entry.name));
  const first = subdirectories('.');
  const found = ['.', ...first, ...first.flatMap(subdirectories)].filter((path) =>
    readdirSync(join(tree, path)).some((name) => composeNames.includes(name)),
  );
  if (found[0] === '.' || found.length === 1) return found[0]!;
  if (found.length > 1)
    refuse(`the repository has Compose files in ${listed(found, 10)}`, 'choose one with --path');
  refuse(
    `the repository has no ${composeNames[0]}`,
    'name its Compose file with --path, or commit one; for a Dockerfile, `services: { web: { build: . } }` is enough',
  );
}

function openProject(
  tree: string,
  paths: readonly string[],
  envFiles: readonly string[],
): { files: ProjectFiles; file: ComposeFile; confinement: Confinement } {
  const confinement = new Confinement(tree);
  confinement.checkLinks();
  const top = projectDirectory(tree, true, confinement);
  const isChosen = top.kind(paths[0]!).endsWith('directory');
  const inDirectory = composeNames.map((name) => join(paths[0]!, name));
  const main = isChosen
    ? (inDirectory.find((one) => top.kind(one) === 'file') ?? inDirectory[0]!)
    : paths[0]!;
  const directory = dirname(join(tree, main));
  const inner = projectDirectory(directory, true, confinement);
  const text = (path: string): string | null => {
    if (inner.kind(path) === 'file' && statSync(join(directory, path)).size > fileBytesMax)
      throw invalid(`${path} exceeds ${fileBytesMax >> 10} KiB; use \`trellis git add\` directly`);
    return inner.text(path);
  };
  const read = (path: string): { fileName: string; text: string } => {
    const found = text(relative(directory, join(tree, path)));
    if (found === null) throw invalid(`the repository has no ${path}`);
    return { fileName: basename(path), text: found };
  };
  // Only the names of the mounted files matter here.
  const pack = (): { hash: string } => ({ hash: '0'.repeat(64) });
  const file = {
    ...read(main),
    directory,
    isChosen,
    isPipe: false,
    more: paths.slice(1).map(read),
    ...(envFiles.length > 0 && { envFiles: envFiles.map(read) }),
  };
  return { files: { ...inner, text, pack, packText: pack }, file, confinement };
}

/** Lists the images that the project builds under a foreign name, or that no registry offers to everyone. */
async function privateImages(
  context: OperationContext,
  project: string,
  { services }: DesiredFile,
  built: readonly string[],
): Promise<readonly GrantNeed[]> {
  const node = nodeOf(context);
  const scope = new ProjectScope([project], node.reader(envDoc(node)));
  const isPublic = async (image: string): Promise<boolean> => {
    const asked = built.includes(image)
      ? null
      : context.runtime?.atRegistry(image, undefined, true);
    return asked != null && (await context.timers.within(registryMsMax, asked, () => null)) != null;
  };
  const images = [...new Set(services.map(({ image }) => image))].filter(
    (one) => !scope.ownsImage(one),
  );
  const arePublic = await Promise.all(images.map(isPublic));
  return images.flatMap((image, i) =>
    arePublic[i] ? [] : { kind: 'image', name: repositoryOf(image) },
  );
}
