/** Implements the grants of projects, and opens operations to operators who are limited to projects. */
import commands from './commands.ts';
import { segmentsOf } from '../../crdt/document/leaves.ts';
import { Owners } from '../../crdt/privileges/owners.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { changeGrants } from './grants.ts';
import { projectRules } from './project-rules.ts';
import { envDoc } from '../../daemon/node-api.ts';
import { handle } from '../../daemon/operations/handle.ts';

export default definePlugin({
  projectRules,
  operations: () => [
    handle(commands['project grants'], (context, given) => {
      const node = nodeOf(context, given);
      return [...node.reader(envDoc(node)).leaves('settings').keys()]
        .toSorted()
        .flatMap((pointer) => {
          const [group, project = '', kind = '', name = ''] = segmentsOf(pointer);
          return group === 'grants' ? { project, kind, name } : [];
        });
    }),
    handle(commands['project owners'], (context, given) => {
      const node = nodeOf(context, given);
      return new Owners(node.reader(envDoc(node))).all();
    }),
    ...(['grant', 'revoke'] as const).map((verb) =>
      handle(commands[`project ${verb}`], (context, given) => changeGrants(context, given, verb)),
    ),
  ],
});
