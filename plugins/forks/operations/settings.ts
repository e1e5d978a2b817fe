/** `trellis project rehearse` and `git previews`. */
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { editDocument, tryDocument } from '../../../daemon/operations/edit-document.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import {
  nodeOf,
  type Operation,
  type OperationContext,
} from '../../../daemon/operations/operation.ts';
import { gitProjects } from '../../git/service.ts';
import { removeAutomation, setUpAutomation } from '../../tokens/service.ts';
import type { ForkSettingsRow } from '../answers.ts';
import commands from '../commands.ts';
import { previewOperator, previewSource } from '../preview-names.ts';
import { settingsRow } from '../rows.ts';
import { settingPut } from '../schema.ts';
import { findProject } from './fork.ts';
import { assertLevel, hostsWithData } from './launch.ts';

export const settingOperations: readonly Operation[] = [
  handle(commands['project fork-settings'], (context, given) => {
    const node = nodeOf(context, given);
    return [...node.envView().storage.keys()].map((project) => settingsRow(node, project));
  }),
  handle(commands['project rehearse'], async (context, { project, state, outgoing }) => {
    const node = nodeOf(context);
    const storage = findProject(node, project);
    if (state === 'on') hostsWithData(node, storage);
    const puts = [
      ...(state ? [settingPut(project, 'rehearse', state === 'on' || null)] : []),
      ...(outgoing ? [settingPut(project, 'outgoing', outgoing === 'allow' || null)] : []),
    ];
    if (puts.length > 0) {
      assertLevel(node);
      await editDocument(context, { message: `change the rehearsals of ${project}`, puts });
    }
    return settingsRow(node, project);
  }),
  handle(commands['git previews'], setPreviews),
];

async function setPreviews(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['git previews']>,
): Promise<ForkSettingsRow> {
  const [node, { project, branches = [], withData, isPublic, off }] = [nodeOf(context), given];
  gitProjects.find(node, project);
  const previews = { branches, withData, isPublic, allowsOutgoing: given.allowOutgoing };
  if (branches.length === 0 && !off) {
    if (withData || isPublic || given.allowOutgoing)
      throw invalid('name the branches with --branch');
    return settingsRow(node, project);
  }
  if (branches.length > 0 && off) throw invalid('--off and --branch exclude each other');
  assertLevel(node);
  const source = previewSource(project, previews);
  if (!off && source !== project && node.envView().storage.has(source))
    refuse(`previews need the name ${source}, which a project has`, 'rename that project');
  const edit = {
    message: `turn previews of ${project} ${off ? 'off' : 'on'}`,
    puts: [settingPut(project, 'previews', off ? null : JSON.stringify(previews))],
  };
  tryDocument(context, edit);
  if (!off) await setUpAutomation(context, previewOperator(node.env, project, withData), source);
  await editDocument(context, edit);
  for (const hasData of off ? [true, false] : [!withData])
    await removeAutomation(context, previewOperator(node.env, project, hasData));
  return settingsRow(node, project);
}
