/**
 * `trellis export`: writes the desired state, or the part that came from one file or project, as a file that `apply`
 * accepts.
 */
import { stringify } from 'yaml';
import { shortSource } from '../../../crdt/file/edit-message.ts';
import { exportFile } from '../../../crdt/file/export-file.ts';
import { withTextHidden } from '../../../crdt/file/redaction.ts';
import { objectKinds, objectsOf, tableOf } from '../../../crdt/kinds/kinds.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { nodeOf, type Operation } from '../operation.ts';
import { projectResources } from '../projects/project-resources.ts';
import { handle } from '../handle.ts';
import { desiredCommands } from '../../commands/core/desired.ts';

export const exportOperations: readonly Operation[] = [
  handle(desiredCommands.export, async (context, given) => {
    const whole = nodeOf(context, given).envView();
    const view = context.isViewer === true ? withTextHidden(whole) : whole;
    const { format, source } = given;
    if (format === 'compose') {
      // Loaded on demand, because no other part of the daemon handles Compose files.
      const { composeExport } = await import('../../compose/compose-export.ts');
      const cluster = {
        desired: async (name?: string) => exportFile(ofSource(view, name)),
        resources: async () => ({ resources: projectResources(nodeOf(context, given)) }),
      };
      return { format, text: await composeExport(cluster, source) };
    }
    const value = exportFile(ofSource(view, source));
    return format === 'json' ? value : { format, text: stringify(value) };
  }),
];

function ofSource(view: EnvView, source: string | undefined): EnvView {
  if (source === undefined) return view;
  const keep = <T extends { readonly source: string }>(objects: ReadonlyMap<string, T>) =>
    new Map(
      [...objects].filter(([, { source: own }]) => own === source || shortSource(own) === source),
    );
  const own = objectKinds.map(
    (kind) => [tableOf(kind).section, keep(objectsOf(view, kind))] as const,
  );
  return { ...view, ...Object.fromEntries(own) };
}
