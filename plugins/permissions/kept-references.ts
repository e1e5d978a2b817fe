/** Finds what projects got before resources had owners, and what their limited operators could not add today. */
import { Owners } from '../../crdt/privileges/owners.ts';
import { ProjectScope } from '../../crdt/privileges/project-scope.ts';
import type { EnvView } from '../../crdt/model.ts';
import { limitedProjects } from '../tokens/service.ts';
import { envDoc, type NodeApi } from '../../daemon/node-api.ts';
import type { Check } from '../../daemon/health/check.ts';

type Symptoms = ReturnType<Check['find']>;

const known = new WeakMap<EnvView, { readonly projects: string; readonly found: Symptoms }>();

export function keptReferences(node: NodeApi): Symptoms {
  const projects = limitedProjects(node);
  if (projects.length === 0) return [];
  const cached = known.get(node.envView());
  if (cached?.projects === String(projects)) return cached.found;
  const document = node.reader(envDoc(node));
  const owners = new Owners(document, projects);
  const found = projects.flatMap((project) => {
    const earlier = new ProjectScope([project], document, { owners, checksOwners: false });
    const scope = new ProjectScope([project], document, { owners });
    return scope
      .keptReferences()
      .filter(({ reference }) => earlier.mayUse(project, reference))
      .map(({ kind, name, reference }) => {
        const [used, command] = [reference.join(' '), scope.grantCommand(project, reference)];
        return {
          subject: `${kind} ${name} ${used}`,
          text: `${kind} ${name} uses ${used}, which project ${project} does not own; it keeps working, but the project's tokens and limited operators could not add it again`,
          todo: `check \`trellis project owners\`, and remove it${command === null ? '' : ` or allow it with \`${command}\``}`,
        };
      });
  });
  const distinct = [...new Map(found.map((one) => [one.subject, one])).values()];
  known.set(node.envView(), { projects: String(projects), found: distinct });
  return distinct;
}
