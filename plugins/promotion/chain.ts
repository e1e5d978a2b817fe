/** Finds an environment's neighbors in the chain. */
import type { NodeApi } from '../../daemon/node-api.ts';

/** Returns the name of the environment or link before this one, or null. */
export function previousName(node: NodeApi): string | null {
  const chain = node.chain();
  return chain[chain.indexOf(node.env) - 1] ?? null;
}

/** Returns the previous environment, unless it is in another cluster. */
export function previousOf(node: NodeApi): NodeApi | null {
  const name = previousName(node);
  return name !== null && node.environments().includes(name) ? node.at(name) : null;
}

/** Returns this cluster's environments after this one, in order. */
export function laterOf(node: NodeApi): readonly NodeApi[] {
  const chain = node.chain().filter((name) => node.environments().includes(name));
  const index = chain.indexOf(node.env);
  return index < 0 ? [] : chain.slice(index + 1).map((name) => node.at(name));
}
