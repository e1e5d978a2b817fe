/**
 * `trellis config …`: shows and sets this environment's configuration values, including where each comes from and who
 * set it.
 */
import { effectiveValue, type ConfigValue } from '../../../crdt/files/model.ts';
import { ownPointer } from '../../../crdt/kinds/value.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import commands from '../commands.ts';
import { nodeOf, type Operation } from '../../../daemon/operations/operation.ts';
import { editValueOrFile } from './file-edits.ts';
import type { ValueRow } from './files-answers.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { usersOf } from '../../../daemon/plan/files/planned-files.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { authorsOf } from '../../../daemon/operations/history/authors.ts';
import { valueParam } from '../../../daemon/operations/desired/file-edits.ts';

export const configOperations: readonly Operation[] = [
  handle(commands['config ls'], (context, given) => {
    const node = nodeOf(context, given);
    return rowsOf(node, [...node.envView().values.values()]);
  }),
  handle(commands['config get'], async (context, given) => {
    const node = nodeOf(context, given);
    const [row] = await rowsOf(node, [findValue(node, given.name)]);
    return row!;
  }),
  handle(commands['config set'], {
    params: { text: valueParam },
    run: (context, given) => {
      const value = findValue(nodeOf(context, given), given.name);
      const put = { object: value.id, pointer: ownPointer, value: given.text };
      const puts = value.own === given.text ? [] : [put];
      const message = `set value ${value.name}`;
      return editValueOrFile(context, given, { message, puts, of: { values: [value] } });
    },
  }),
  handle(commands['config unset'], (context, given) => {
    const { own, ...value } = findValue(nodeOf(context, given), given.name);
    if (own !== undefined && effectiveValue(value) === undefined)
      refuse(
        `${value.name} is required and has no default`,
        `set a different value with \`trellis config set ${value.name} VALUE\``,
      );
    const puts = own === undefined ? [] : [{ object: value.id, pointer: ownPointer, value: null }];
    const message = `unset value ${value.name}`;
    return editValueOrFile(context, given, { message, puts, of: { values: [value] } });
  }),
];

function findValue(node: NodeApi, name: string): ConfigValue {
  const value = node.envView().values.get(name);
  if (node.envView().secrets.get(name)?.isConfig === true)
    refuse(
      `${name} is a secret, so its value is never shown`,
      `set it with \`trellis secret put ${name}\``,
    );
  if (value !== undefined) return value;
  throw new ClusterError('NOT_FOUND', { kind: 'declared value', name, list: 'trellis config ls' });
}

async function rowsOf(node: NodeApi, values: readonly ConfigValue[]): Promise<ValueRow[]> {
  const setters = await authorsOf(
    node,
    values.flatMap(({ id, own, default: text }) => {
      const value = own ?? text;
      return value === undefined
        ? []
        : { object: id, pointer: own === undefined ? '/default' : ownPointer, value };
    }),
  );
  const inputs = node.planInputs();
  return values.map((value) => ({
    name: value.name,
    value: effectiveValue(value) ?? null,
    from: originOf(value),
    default: value.default ?? null,
    description: value.description ?? '',
    setBy: setters.get(value.id) ?? null,
    usedBy: usersOf(inputs, (given) => given.values.some(([name]) => name === value.name)),
    source: value.source,
  }));
}

function originOf(value: ConfigValue): ValueRow['from'] {
  if (value.own !== undefined) return 'environment';
  if (value.default !== undefined) return 'default';
  return effectiveValue(value) === null ? 'unset' : 'missing';
}
