/** Formats the output of the `account` commands. */
import { firstOf } from '../../../crdt/listed.ts';
import { recordTable } from '../../../daemon/cli/layout.ts';
import { editedText, planLines, type ViewContext } from '../../../daemon/sdk/commands.ts';
import type { EditAnswer } from '../../../daemon/sdk/answers.ts';
import type { AccountRow } from '../operations/answers.ts';

export function accountTable(rows: readonly AccountRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no accounts; create one with `trellis account add NAME FILE`';
  const accounts = rows.map(({ name, role, hasSudo, hosts }) => ({
    NAME: name,
    ROLE: role ?? '(all hosts)',
    SUDO: hasSudo ? 'yes' : 'no',
    HOSTS: [...Map.groupBy(hosts, ({ state }) => state)]
      .map(([state, own]) => {
        const text = `${state} on ${firstOf(own.map((host) => host.name))}`;
        return state === 'ready' ? text : style.warn(text);
      })
      .join('; '),
  }));
  const keys = rows.flatMap(({ name, keys: own }) =>
    own.map(({ fingerprint, comment, options }) => ({
      ACCOUNT: name,
      KEY: fingerprint,
      COMMENT: comment,
      '': options,
    })),
  );
  const faults = rows
    .flatMap(({ hosts }) => hosts.filter(({ state }) => state === 'failed'))
    .map(({ name, reason, todo }) => style.bad(`${name}: ${reason}; ${todo}`));
  return [recordTable(accounts, style), recordTable(keys, style), [...new Set(faults)].join('\n')]
    .map((part) => part.trimEnd())
    .filter((part) => part !== '')
    .join('\n\n');
}

export function accountChanged(data: EditAnswer, { style }: ViewContext): string {
  const { planned, hash } = data;
  if (planned === undefined || planned === null || hash === null) return editedText(data, style);
  return [...planLines(planned, style), editedText(data, style, planned.warnings)].join('\n');
}
