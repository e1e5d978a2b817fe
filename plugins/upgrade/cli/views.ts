/** Formats the output of the `upgrade` commands. */
import type { UpgradeAnswer, UpgradeStatus } from '../answers.ts';
import { recordTable } from '../../../daemon/commands/layout.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

export function statusView(status: UpgradeStatus, { style }: ViewContext): string {
  const rows = status.hosts.map((host) => ({
    HOST: host.name,
    BUILD: host.build,
    GUARD: host.guard ?? '-',
    INSTALLATION: host.installedBy ?? '-',
    PREVIOUS: host.previous ?? '-',
    ...(status.id !== null && {
      TARGET: host.target ?? '-',
      STATE: host.state === 'failed' ? style.bad(host.state) : host.state,
      '': host.state === 'failed' ? '' : host.details,
    }),
  }));
  const next = status.todo === null ? '' : `; ${status.todo}`;
  return `${recordTable(rows, style).trimEnd()}\n\n${status.summary}${next}`;
}

export function answerView({ id, plan, warnings }: UpgradeAnswer, context: ViewContext): string {
  if (plan.length === 0)
    return warnings.length > 0 ? 'no host was changed' : nothingToDo(context.params);
  const end =
    id === null ? 'dry run: nothing was changed' : 'saved; check it with `trellis upgrade status`';
  return [...plan, end].join('\n');
}

/** Only `trellis upgrade` itself has the parameters that are tested here. */
function nothingToDo({ all, hosts, to }: ViewContext['params']): string {
  if (to === undefined) return 'nothing to do';
  return all === true || (Array.isArray(hosts) && hosts.length > 0)
    ? 'nothing to do: the hosts already run this build'
    : 'nothing to do: this host already runs this build; select other hosts by name or with --all';
}
