/** Writes a change to a configuration value or file, and updates the services that use it. */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { invalid } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { waitForHostFiles } from '../service.ts';
import { newFileErrors, usersIn } from '../../../daemon/operations/desired/file-edits.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { changeServices, type Change } from '../../../daemon/operations/services/service-change.ts';

/** Writes one change to a value or file. `wait` and `now` apply to the services that use it. Fails with INVALID. */
export async function editValueOrFile(
  context: OperationContext,
  given: Change,
  edit: {
    readonly message: string;
    readonly puts: readonly LeafPut[];
    readonly of: Pick<DesiredFile, 'values' | 'configFiles'>;
  },
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const after = viewAfter(node, edit.puts);
  const reason = newFileErrors(node, after);
  if (reason !== '') throw invalid(reason);
  const services = usersIn(node, edit.of).flatMap((name) => after.services.get(name) ?? []);
  const change = { services, message: edit.message, also: edit.puts };
  const answer = await changeServices(context, given, change, () => []);
  // If a configuration value changed, wait for all configuration files to be written, because any of them may use the
  // value.
  const files = edit.of.configFiles ?? [...after.configFiles.values()];
  if (given.wait && !given.dryRun) await waitForHostFiles(context, files, given.timeoutMs);
  return answer;
}
