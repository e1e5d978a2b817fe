/**
 * Decides how the storage that a file creates is initialized: on which host, and whether it resumes storage that
 * existed before.
 */
import type { EnvView } from '../../../crdt/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { envDoc } from '../member-access.ts';
import { firstHosts } from './first-files.ts';
import type { FirstHosts } from './first-files.ts';
import { formerStorage } from './former-storage.ts';
import type { FormerStorage } from './former-storage.ts';
import type { OperationContext } from '../operation.ts';

export interface Beginnings {
  readonly hosts: FirstHosts;
  readonly former: FormerStorage;
}

/**
 * `named` is the host whose existing files the operator chose to start from. Throws CONFLICT in the same cases as
 * `firstHosts`.
 */
export async function beginnings(
  context: OperationContext,
  node: NodeApi,
  views: { readonly before: EnvView; readonly after: EnvView },
  named: string | undefined,
): Promise<Beginnings> {
  const hosts = await firstHosts(context, node, views, named);
  if (named !== undefined) return { hosts, former: new Map() };
  const reader = node.reader(envDoc(node));
  return { hosts, former: await formerStorage(context, node, { ...views, reader }) };
}
