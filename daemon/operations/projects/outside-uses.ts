/** Lists what a file would use outside its project, by the rules for operators who are limited to that project. */
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { objectKinds, specsIn } from '../../../crdt/kinds/kinds.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { grantSentences, grantsOf } from '../../../crdt/privileges/objects.ts';
import { referencesIn, repositoryOf } from '../../../crdt/privileges/project-claims.ts';
import { ProjectScope } from '../../../crdt/privileges/project-scope.ts';
import type { GrantNeed } from '../../answers/project-needs.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';

export interface OutsideUses {
  /** The resources that an admin can grant. */
  readonly grants: readonly GrantNeed[];
  /** Access to the hosts, in sentences such as 'shop-web runs privileged'. */
  readonly privileges: readonly string[];
  /** What the project cannot get, in phrases such as 'use storage wiki'. */
  readonly refusals: readonly string[];
}

const projectKinds = ['service', 'storage', 'secret', 'site'];

export function outsideUses(node: NodeApi, project: string, file: DesiredFile): OutsideUses {
  const scope = new ProjectScope([project], node.reader(envDoc(node)));
  const grants = new Map<string, GrantNeed>();
  const [privileges, refusals] = [new Set<string>(), new Set<string>()];
  for (const kind of objectKinds)
    for (const spec of specsIn(file, kind)) {
      if (projectKinds.includes(kind) && !scope.owns(kind, spec.name))
        refusals.add(`replace ${kind} ${spec.name}, which is already in use outside ${project}`);
      const own = grantSentences(kind, spec.name, grantsOf(kind, spec));
      for (const one of own) privileges.add(one);
      const leaves = objectToLeaves(kind, { ...spec, source: project });
      for (const reference of referencesIn(leaves)) {
        const [used, name] = reference;
        // Another project may have uploaded the same contents, which does not give access to anything.
        if (used === 'uploaded file' || scope.mayUse(project, reference)) continue;
        if (scope.grantCommand(project, reference) !== null)
          grants.set(`${used} ${name}`, {
            kind: used === 'dependency' ? 'service' : (used as GrantNeed['kind']),
            name: used === 'image' ? repositoryOf(name) : name,
          });
        else if (used !== 'host path') refusals.add(scope.describe(project, reference));
        else if (own.length === 0) privileges.add(`${spec.name} mounts ${name} of its host`);
      }
    }
  return { grants: [...grants.values()], privileges: [...privileges], refusals: [...refusals] };
}
