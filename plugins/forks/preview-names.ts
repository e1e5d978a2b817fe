/** Names previews, their variables and their token. */
import { hash32 } from '../../crdt/hash32.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { automationName } from '../tokens/service.ts';
import type { Previews } from './schema.ts';

const subdomainCharsMax = 20;

/** Under another project name, a branch can use none of production's data, variables, secrets and images. */
export function previewSource(project: string, { withData }: Pick<Previews, 'withData'>): string {
  return withData ? project : `${project}-preview`;
}

export function previewOperator(env: string, project: string, withData: boolean): string {
  return automationName(withData ? 'data-previews' : 'previews', env, project);
}

/** Returns the project whose previews an operator deploys, if it is such a token. */
export function previewedBy(node: NodeApi, operator: string | undefined): string | undefined {
  const all = [...(node.envView().previews ?? [])];
  return all.find(
    ([one, { withData }]) => previewOperator(node.env, one, withData) === operator,
  )?.[0];
}

export function matchesBranch(pattern: string, branch: string): boolean {
  const [first = '', ...parts] = pattern.split('*');
  const last = parts.pop();
  if (last === undefined) return pattern === branch;
  let at = branch.startsWith(first) ? first.length : -1;
  for (const part of parts)
    if (at >= 0) at = branch.includes(part, at) ? branch.indexOf(part, at) + part.length : -1;
  return at >= 0 && branch.length - last.length >= at && branch.endsWith(last);
}

/** Returns a subdomain for each branch. One that would be too long, empty or ambiguous ends with a hash. */
export function subdomainsOf(branches: readonly string[]): ReadonlyMap<string, string> {
  const plainOf = (branch: string): string =>
    branch
      .toLowerCase()
      .split(/[^a-z0-9]+/)
      .filter(Boolean)
      .join('-');
  const counts = Map.groupBy(branches, plainOf);
  return new Map(
    branches.map((branch) => {
      const plain = plainOf(branch);
      const isClear = counts.get(plain)!.length === 1 || plain === branch;
      if (isClear && plain !== '' && plain.length <= subdomainCharsMax) return [branch, plain];
      const hash = hash32(branch).toString(16).padStart(8, '0').slice(0, 5);
      return [branch, plainOf(`${plain.slice(0, subdomainCharsMax - 6)}-${hash}`)];
    }),
  );
}
