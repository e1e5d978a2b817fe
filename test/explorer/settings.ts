/** The Settings check: a stored variable and a backup schedule survive every deployment and rollback. */
import type { VariableRow } from '../../plugins/variables/commands.ts';
import { scheduleAt } from './operator.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';

/** Commands that remove the project, or that can give up the hosts that have received a setting. */
const mayLoseSettings = /^(down|leave|host remove|env force-voters) /;

/** Records a command. It is certain if it has succeeded and no other change can compete with it. */
export function recordSetting({ state }: Run, line: string, isCertain: boolean): void {
  if (mayLoseSettings.test(line)) state.settings.clear();
  const [, name, value = ''] =
    /^project set-variables shop (STORED)=(\S+)/.exec(line) ??
    /^backup (schedule) shop (\d+)/.exec(line) ??
    [];
  if (name === undefined) return;
  // An earlier change whose outcome is unknown may still win.
  state.settings.set(name, isCertain && state.settings.get(name) !== null ? value : null);
}

export async function checkSettings({ state, operator }: Run): Promise<void> {
  const host = state.usable('prod')[0]?.name ?? '';
  const [variable, hour] = [state.settings.get('STORED'), state.settings.get('schedule')];
  if (typeof variable === 'string') {
    const rows = (await operator.query<VariableRow[]>(host, 'project variables shop')) ?? [];
    if (!rows.some(({ name, value }) => name === 'STORED' && value === variable))
      throw new Violation('Settings', `STORED is not ${variable}: ${JSON.stringify(rows)}`);
  }
  if (typeof hour !== 'string') return;
  const { backup } = (await operator.storageOf(host, 'shop')) ?? {};
  if (backup?.schedule !== scheduleAt(hour))
    throw new Violation('Settings', `the backups are not at ${hour}:00: ${JSON.stringify(backup)}`);
}
