/** Formats the output of the `firewall` commands. */
import type {
  FirewallAnswer,
  FirewallKeptAnswer,
} from '../operations/firewall/firewall-answers.ts';
import {
  countWords,
  fromWords,
  keptWords,
  otherWords,
  refusedWords,
  stateWords,
} from '../operations/firewall/firewall-words.ts';
import { table } from './layout.ts';
import type { Style } from './terminal.ts';
import type { Views } from './view.ts';

export const firewallViews: Views = {
  firewallShow: (data: FirewallAnswer, { style }) => {
    const rows = data.rows.map((row) => [
      `${row.port}${row.at === undefined ? '' : ` at ${row.at}`}`,
      fromWords(row),
      row.askedBy,
      countWords(row),
    ]);
    return [
      headLine(data, style),
      table(['PORT', 'OPEN TO', 'REQUIRED BY', ''], rows, style).trimEnd(),
      ...data.refused.map((row) => style.warn(refusedWords(row))),
      ...data.others.map(otherWords),
    ]
      .filter((text) => text !== '')
      .join('\n');
  },
  firewallKeep: (data: FirewallKeptAnswer) => keptWords(data),
};

function headLine(data: FirewallAnswer, style: Style): string {
  const policy = `${data.policy}${data.hosts === 'actual' ? ' actual' : ''}`;
  const line = `${data.host}: firewall ${policy}, ${stateWords(data)}${data.reason === undefined ? '' : `: ${data.reason}`}`;
  if (data.state === 'failed' || data.state === 'taken-back') return style.bad(line);
  return data.state === 'trial' ? style.warn(line) : line;
}
