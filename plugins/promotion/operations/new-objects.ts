/** Checks the settings of newly promoted objects that were chosen for the hosts and clients of their source. */
import { listed } from '../../../crdt/listed.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import type { Question } from '../answers.ts';
import type { Fields } from '../model/fields.ts';
import { ownerOf, placeOf } from '../model/paths.ts';

/** Asks for the hosts of objects that are pinned to hosts of another environment, and takes the answers out of `--set`. */
export function withOwnHosts(
  node: NodeApi,
  fields: Fields,
  given: Readonly<Record<string, string>>,
) {
  const own = envMembers(node).map(({ name }) => name);
  const [writes, set] = [new Map(fields), { ...given }];
  const questions: Question[] = [];
  for (const [path, [from, to]] of fields) {
    const policy = fields.get(`${ownerOf(path)}/placement/policy`)?.[1];
    if (policy !== 'pinned' || !path.endsWith('/placement/hosts') || !Array.isArray(to)) continue;
    const hosts = set[path]?.split(',') ?? to.map(String);
    delete set[path];
    writes.set(path, [from, hosts]);
    if (hosts.some((host) => own.includes(host))) continue;
    const text = `${ownerOf(path)} is pinned to ${listed(hosts)}, which ${node.env} does not have`;
    questions.push({ kind: 'value', subject: path, text, todo: `add --set ${path}=HOST` });
  }
  return { writes, set, questions };
}

/** `stays` has the fields that the source sets and the target does not get. */
export function newObjectWarnings(
  node: NodeApi,
  writes: Fields,
  stays: readonly string[],
): readonly string[] {
  return [...writes].flatMap(([path, [, to]]) => {
    const { kind, name, pointer } = placeOf(path) ?? {};
    if (pointer !== '' || to !== true) return [];
    const rules = ['allow', 'basicAuth'].filter((field) => stays.includes(`${path}/${field}`));
    if (kind === 'site' && rules.length > 0)
      return `site ${name} will be open to all clients, because each environment sets its own ${listed(rules)}; restrict it with \`trellis site add\``;
    const isProject = kind === 'storage' && writes.get(`${path}/source`)?.[1] === name;
    if (isProject && !writes.has(`${path}/isExclusive`) && envMembers(node).length > 1)
      return `project ${name} will not be replicated or fail over, because it was first applied where no host could hold leases; to avoid that, apply its file in ${node.env} before you promote it`;
    return [];
  });
}
