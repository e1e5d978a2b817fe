/** Finds the quarantined data that a command names, among the data that all hosts report. */
import { join } from 'node:path';
import type { ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { workDirectory } from '../host/files.ts';
import { storageFactOf } from '../../../daemon/exclusive/storage-facts.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import { forbidden } from '../../../daemon/operations/environments/access.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { notFound } from '../../../daemon/base/only-match.ts';

export interface QuarantineParams {
  readonly env?: string | undefined;
  /** The storage's name, or its path if the storage was removed. */
  readonly name: string;
  readonly aside: string;
  readonly host: string | undefined;
  readonly here: boolean;
}

interface Found {
  readonly host: HostView;
  readonly quarantined: ReportedQuarantine;
}

export function findQuarantined(node: NodeApi, given: QuarantineParams): Found {
  const found = quarantinedNamed(node, given);
  const [first] = found;
  if (first === undefined)
    throw notFound('quarantined data', `${given.aside} of ${given.name}`, 'trellis storage ls');
  if (found.length > 1)
    throw new ClusterError('AMBIGUOUS', {
      name: given.aside,
      kind: 'host',
      choices: found.map(({ host }) => `--host ${host.name}`),
    });
  return first;
}

function quarantinedNamed(node: NodeApi, given: QuarantineParams): Found[] {
  const only = given.here
    ? selfHost(node)
    : given.host === undefined
      ? null
      : findHost(node, given.host);
  const id = node.envView().storage.get(given.name)?.id;
  return envMembers(node)
    .filter((host) => only === null || only.id === host.id)
    .flatMap((host) =>
      (storageFactOf(node, host)?.asides ?? [])
        .filter(({ storage, path }) => storage === id || path === given.name)
        .filter(({ name }) => name === given.aside)
        .map((quarantined) => ({ host, quarantined })),
    );
}

export function directoryOf({ path, name }: ReportedQuarantine): string {
  return join(workDirectory(path), name);
}

/** Like `findQuarantined`, but throws unless the caller may read the files. */
export function findReadable(
  context: OperationContext,
  given: QuarantineParams,
): Found & { readonly directory: string } {
  const found = findQuarantined(nodeOf(context, given), given);
  const { path } = found.quarantined;
  if (needsAdmin(path) && context.isAdmin !== true)
    throw forbidden(context, `read data of the system directory ${path}`);
  return { ...found, directory: directoryOf(found.quarantined) };
}
