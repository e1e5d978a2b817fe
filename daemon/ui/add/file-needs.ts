/** Finds the variables and services of a Compose file that was pasted or uploaded. */
import type { ProjectNeeds } from '../../answers/project-needs.ts';
import { ExtraFiles, type ExtraFile } from '../../compose/extra-files.ts';
import { projectNeeds } from '../../compose/project-needs.ts';
import { projectTexts } from '../../compose/project-texts.ts';
import { callApi } from '../data/api.ts';
import { hasPermission, ownProjects } from '../data/permissions.ts';
import { nameOf } from './file-plan.ts';

export async function needsOf(
  text: string,
  beside: readonly ExtraFile[],
  project: string,
): Promise<ProjectNeeds> {
  const files = new ExtraFiles(beside);
  const file = { text, fileName: nameOf(''), directory: '', isPipe: true, isChosen: true };
  const isName =
    /^[a-z0-9][a-z0-9-]{0,38}[a-z0-9]$/.test(project) &&
    (hasPermission('viewer') || ownProjects().includes(project));
  const { stored } = isName ? await callApi('project/ground', { project }) : {};
  return projectNeeds(files, projectTexts(files, file, {}), Object.keys(stored?.variables ?? {}));
}
