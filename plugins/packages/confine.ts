/** Decides where a package's objects go, and refuses those that a package may not define or change. */
import type { DesiredFile } from '../../crdt/file/desired-file.ts';
import { FileErrors, parseTree } from '../../crdt/file/file-tree.ts';
import { reporterFor, type Where } from '../../crdt/file/locate.ts';
import {
  listsOf,
  objectsOf,
  sectionInFile,
  specsIn,
  type ObjectKind,
} from '../../crdt/kinds/kinds.ts';
import { commandSource } from '../../crdt/kinds/object.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { refuse, type Converted, type Given } from './input.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { fileError } from '../../daemon/operations/desired/file-errors.ts';

const allowed: readonly ObjectKind[] = ['service', 'storage', 'site', 'value', 'file', 'secret'];
type Placed = { name: string; source?: string; role?: string; lb?: string; service?: string };
type Confined = { readonly file: DesiredFile; readonly used: ReadonlySet<string> };

/** Returns the file without its roles section, and the roles that it or the version that it replaces uses. */
export function confine(
  node: NodeApi,
  file: DesiredFile,
  given: Given,
  { text, source }: Converted,
): Confined {
  const [view, { name, content, project }] = [node.envView(), given];
  if (file.services.length === 0) refuse(name, 'a package must define a service');
  const refuseAt = (where: Where, words: string): never => {
    if (content === undefined) refuse(name, `${where.join('.')} ${words}`);
    const errors = new FileErrors(name);
    reporterFor(parseTree(text, errors)!, errors)(where, words);
    throw fileError(name, errors.sorted());
  };
  for (const role of file.roles)
    for (const field of ['signers', 'provider'])
      if (field in role) refuseAt(['roles', role.name, field], 'is not allowed in a package');
  const existing = allowed.flatMap((kind): Placed[] => [...objectsOf(view, kind).values()]);
  const before = existing.filter((one) => one.source === source);
  // The publisher chooses a package's name, so the name alone must not select the project that it replaces.
  if (before.length > 0 && project === undefined && content !== undefined) {
    const todo = `update it with --project ${source.split('/').at(-1)}, or choose another name`;
    throw new ClusterError('CONFLICT', { reason: `project ${source} already exists`, todo });
  }
  // An object that is new in an update goes where the services that prefer the same role are.
  const chosen = new Map<string, string>();
  for (const one of file.services)
    chosen.set(one.role, view.services.get(one.name)?.role ?? chosen.get(one.role) ?? one.role);
  const lists = listsOf((kind) =>
    (kind === 'role' ? [] : specsIn(file, kind)).flatMap((spec: Placed) => {
      const now: Placed | undefined = objectsOf(view, kind).get(spec.name);
      if (!allowed.includes(kind)) refuseAt([sectionInFile(kind)], 'is not allowed in a package');
      // A password that an operator or an earlier import has stored is used as it is.
      if (kind === 'secret' && now?.source === commandSource && 'generate' in spec) return [];
      if (now !== undefined && now.source !== source)
        refuseAt([sectionInFile(kind), spec.name], `already exists and belongs to ${now.source}`);
      if (spec.role === undefined) return spec;
      return { ...spec, role: given.role ?? now?.role ?? chosen.get(spec.role) ?? spec.role };
    }),
  );
  const balancer = node.hosts().some(({ roles }) => roles.includes('lb')) ? 'lb' : [];
  const used = [...before, ...Object.values(lists).flat()].map(({ role, lb, service }: Placed) =>
    service ? [lb ?? balancer, view.services.get(service)?.role ?? []] : (role ?? []),
  );
  return { file: { fileName: name, ...lists } as DesiredFile, used: new Set(used.flat(2)) };
}
