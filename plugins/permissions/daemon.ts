/** Implements the grants of projects, and opens operations to operators who are limited to projects. */
import commands from './commands.ts';
import { readSiteName } from '../../crdt/addresses/site-name.ts';
import { networkName } from '../../crdt/compose/top-networks.ts';
import { imageNameError } from '../../crdt/containers/image-name.ts';
import { segmentsOf, type LeafPut } from '../../crdt/document/leaves.ts';
import { labelPattern } from '../../crdt/file/field-reader.ts';
import { secretNameError } from '../../crdt/files/secrets.ts';
import { firstOf } from '../../crdt/listed.ts';
import {
  grantKinds,
  grantPointer,
  repositoryOf,
  type GrantKind,
} from '../../crdt/privileges/project-claims.ts';
import { Owners } from '../../crdt/privileges/owners.ts';
import { invalid } from '../../daemon/errors.ts';
import { envDoc, nodeOf } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { editAndPlan } from '../../daemon/sdk/edits.ts';
import { handle } from '../../daemon/sdk/operations.ts';
import { projectRules } from './project-rules.ts';

/** Each returns the form in which an edit names the thing, or null if the text is invalid. */
const parsers: Readonly<Record<GrantKind, (text: string) => string | null>> = {
  domain: (text) => {
    const read = readSiteName(text);
    return 'name' in read && !read.name.startsWith(':') ? read.name : null;
  },
  port: (text) => (/^[1-9]\d*$/.test(text) && Number(text) < 65_536 ? text : null),
  network: (text) => (/^[\w./-]+$/.test(text) ? networkName('', '', text) : null),
  image: (text) => (imageNameError(text) === null ? repositoryOf(text) : null),
  secret: (text) => (secretNameError(text) === null ? text : null),
  service: (text) => (labelPattern.test(text) ? text : null),
};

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
      handle(commands[`project ${verb}`], (context, given) => {
        const claims = grantKinds.flatMap((kind) =>
          given[kind]
            .flatMap((one) => one.split(','))
            .map((text): readonly [GrantKind, string] => {
              const name = parsers[kind](text.trim());
              if (name === null) throw invalid(`${JSON.stringify(text)} is not a valid ${kind}`);
              return [kind, name];
            }),
        );
        if (claims.length === 0)
          throw invalid('specify --domain, --port, --network, --image, --secret or --service');
        const puts = claims.map((claim): LeafPut => ({
          object: 'settings',
          pointer: grantPointer(given.project, ...claim),
          value: verb === 'grant' || null,
        }));
        const names = firstOf(claims.map((one) => one.join(' ')));
        const message = `project ${given.project}: ${verb} ${names}`.slice(0, 400);
        return editAndPlan(context, { ...given, noPlan: true }, { message, puts });
      }),
    ),
  ],
});
