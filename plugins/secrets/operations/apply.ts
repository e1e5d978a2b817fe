/** Stores the secrets that come with an applied file, and generates the values that it declares with `generate`. */
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { ClusterError } from '../../../daemon/errors.ts';
import { nodeOf } from '../../../daemon/operations/member-access.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import type { ApplyValues } from '../../../daemon/operations/operation-hooks.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { decodeValue, prepareValues, type NewValue, type PreparedValues } from './new-values.ts';
import { warningMark } from '../../../daemon/operations/wire.ts';

export async function prepareApply(
  context: OperationContext,
  file: DesiredFile,
  { secrets = {}, set = {}, dryRun }: ApplyValues,
): Promise<PreparedValues | null> {
  const node = nodeOf(context);
  const known = node.envView().secrets;
  const declared = new Map(file.secrets?.map((spec) => [spec.name, spec]));
  const given = new Map<string, Uint8Array | null>();
  for (const { name, generate } of declared.values())
    if (generate !== undefined && known.get(name)?.version === undefined) given.set(name, null);
  for (const [name, text] of Object.entries(set))
    if ((declared.get(name) ?? known.get(name))?.isConfig === true)
      given.set(name, decodeValue(name, text, 'utf8'));
  for (const [name, text] of Object.entries(secrets))
    given.set(name, decodeValue(name, text, 'base64'));
  if (given.size === 0) return null;
  const newId = objectIds(context, node);
  const values = [...given].map(([name, value]): NewValue => {
    const [spec, now] = [declared.get(name), known.get(name)];
    if (spec === undefined && now === undefined)
      throw new ClusterError('NOT_FOUND', { kind: 'secret', name, list: 'trellis secret ls' });
    const { generate, isVolatile } = spec ?? now ?? {};
    const secret = {
      id: now?.id ?? newId('secret', name),
      name,
      ...(now?.version !== undefined && { version: now.version }),
      ...(generate !== undefined && { generate }),
      ...(isVolatile === true && { isVolatile }),
    };
    return { secret, value };
  });
  const isKnown = values.some(
    ({ secret, value }) => secret.version !== undefined && value !== null,
  );
  if (isKnown && (context.caller.session === null || context.isViewer === true))
    context.progress(
      `${warningMark}changed values of secrets are not shown: run \`trellis login\` as an operator to compare them`,
    );
  // Treating unknown values as new would restart services although nothing has changed.
  return await prepareValues(context, values, dryRun ? 'skip' : 'fail');
}
