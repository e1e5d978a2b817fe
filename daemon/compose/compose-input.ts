/** Reads a Compose file for the CLI, using its directory and the caller's environment variables. */
import { mkdirSync } from 'node:fs';
import type { Variables } from '../../crdt/compose/variables.ts';
import type { DesiredInput, ProjectImages } from './file-input.ts';
import type { Run } from '../cli/spec.ts';
import { shellWord } from '../../crdt/compose/shell-words.ts';
import { ClusterError, reasonOf } from '../errors.ts';
import { projectDirectory } from './project-directory.ts';
import { projectInput, renamedProjectError } from './project-input.ts';
import { readProject } from './read-project.ts';
import type { ComposeFile } from './project-texts.ts';

export async function composeInput(run: Run, file: ComposeFile): Promise<DesiredInput> {
  const files = projectDirectory(file.directory);
  const client = {
    params: run.params,
    isApplied: run.command.words.join(' ') === 'apply' && run.params['dryRun'] !== true,
    files,
    variables: callerVariables(run),
    call: (name, params) => run.client.call(name, params),
    placeOf: (ground, made, services) => {
      const directory = file.isPipe ? null : file.directory;
      const project = projectInput(ground, made, { directory, services });
      return { project, refusal: renamedProjectError(made.name, project) };
    },
  } satisfies Parameters<typeof readProject>[0];
  const made = await readProject(client, file);
  const { images } = made;
  return {
    ...made,
    ...(images === undefined || run.params['build'] !== true ? {} : { images: allBuilt(images) }),
    send: async () => {
      for (const directory of made.directories ?? []) makeDirectory(directory);
      await files.send(run, String(made.params['text']));
    },
  };
}

/** Creates a mounted directory. On failure, throws INVALID with a command that creates it. */
function makeDirectory(directory: string): void {
  try {
    mkdirSync(directory, { recursive: true });
  } catch (error) {
    const reason = `cannot create ${directory}, which the file mounts: ${reasonOf(error)}; create it with \`sudo mkdir -p ${shellWord(directory)}\``;
    throw new ClusterError('INVALID', { reason }, error);
  }
}

function allBuilt(images: ProjectImages): ProjectImages {
  return { ...images, builds: images.builds.map((build) => ({ ...build, isFallback: false })) };
}

function callerVariables(run: Run): Variables {
  const entries = Object.entries(run.terminal.env);
  return Object.fromEntries(
    entries.flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );
}
