/** Keeps rollbacks and older clients from mounting the outdated original of an imported directory. */
import { directoryContaining, importedDirectories } from '../../crdt/compose/imported-paths.ts';
import { segmentsOf } from '../../crdt/document/leaves.ts';
import { shellQuote } from '../../crdt/text.ts';
import { ownerOf } from '../../crdt/projects/project.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { bindMounts } from './mounts.ts';
import { viewAfter } from '../../daemon/operations/planning/plan-after.ts';

export default defineHooks({
  beforeEdit: (context, edit) => {
    const addsPath = edit.puts.some(
      ({ pointer, value }) => value !== null && segmentsOf(pointer)[0] === 'hostPaths',
    );
    if (!addsPath || context.editing?.call === 'project/import-dir') return edit;
    const node = nodeOf(context);
    for (const { service, path } of bindMounts([...viewAfter(node, edit.puts).services.values()])) {
      const { name, source } = service;
      const directory = directoryContaining(
        importedDirectories(ownerOf(node.envView(), service).services),
        path,
      );
      if (directory !== undefined)
        refuse(
          `${name} would mount ${path} of the host, which is outdated since ${source} imported ${directory}`,
          `deploy the Compose file with \`trellis apply\` of this release, which keeps the copy; or go back to the original with \`trellis project import-dir ${source} ${shellQuote(directory)} --undo\``,
        );
    }
    return edit;
  },
});
