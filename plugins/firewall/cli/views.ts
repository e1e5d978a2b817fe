/** Formats the output of the `firewall` commands. */
import type { FirewallAnswer } from '../operations/firewall-answers.ts';
import {
  formatCounters,
  formatSources,
  formatOtherFirewall,
  formatBlocked,
  formatFirewallState,
  formatPurpose,
  formatOutgoing,
} from '../operations/format-firewall.ts';
import { table } from '../../../daemon/cli/layout.ts';
import type { Style } from '../../../daemon/sdk/cli.ts';
import type { ViewContext } from '../../../daemon/sdk/commands.ts';

export function firewallReport(data: FirewallAnswer, { style }: ViewContext): string {
  const rows = data.rows.map((row) => [
    `${row.port}${row.at === undefined ? '' : ` at ${row.at}`}`,
    formatSources(row),
    formatPurpose(row),
    formatCounters(row),
  ]);
  return [
    headLine(data, style),
    table(['PORT', 'OPEN TO', 'REQUIRED BY', 'CONNECTION ATTEMPTS'], rows, style).trimEnd(),
    data.portRange === undefined
      ? ''
      : `public ports are allocated from ${data.portRange}; open that range in any firewall in front of the hosts`,
    formatOutgoing(data),
    ...data.refused.map((row) => style.warn(formatBlocked(row))),
    ...data.others.map(formatOtherFirewall),
  ]
    .filter((text) => text !== '')
    .join('\n');
}

function headLine(data: FirewallAnswer, style: Style): string {
  const policy = `${data.policy}${data.hosts === 'actual' ? ' actual' : ''}`;
  const line = `${data.host}: firewall ${policy}, ${formatFirewallState(data)}${data.reason === undefined ? '' : `: ${data.reason}`}`;
  if (data.state === 'failed' || data.state === 'taken-back') return style.bad(line);
  return data.state === 'trial' ? style.warn(line) : line;
}
