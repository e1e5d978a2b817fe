/** What a project needs before its first deployment. These are a stable API: add fields, but never change or remove one. */
import { shellQuote } from '../../crdt/text.ts';

export interface VariableNeed {
  readonly name: string;
  /**
   * `required`: the deployment fails without a value. `missing`: it would be empty. `default`: the project's files have a
   * value. `generated`: Trellis chooses one. `stored`: the cluster has one.
   */
  readonly state: 'required' | 'missing' | 'default' | 'generated' | 'stored';
  readonly isSecret: boolean;
  /** The value that it gets otherwise. Empty for a secret, unless that is generated. */
  readonly value: string;
  /** The message in `${NAME:?message}`, or an example. */
  readonly hint: string;
}

export interface ServiceOutline {
  /** The name in the Compose file. */
  readonly name: string;
  /** The container ports that the file names. */
  readonly ports: readonly number[];
}

export interface ProjectNeeds {
  readonly variables: readonly VariableNeed[];
  readonly services: readonly ServiceOutline[];
}

/** A resource outside a project, which `trellis project grant` lets it use. */
export interface GrantNeed {
  readonly kind: 'domain' | 'port' | 'network' | 'image' | 'secret' | 'service';
  readonly name: string;
}

export function grantCommand(project: string, grants: readonly GrantNeed[]): string {
  const flags = grants.map(({ kind, name }) => `--${kind} ${shellQuote(name)}`);
  return `trellis project grant ${project} ${flags.join(' ')}`;
}
