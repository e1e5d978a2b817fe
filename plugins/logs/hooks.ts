/** Adds the `logs.*` and `syslog.*` keys of `env set`, and reports a role for them that no host has. */
import { formatDuration, formatSize } from '../../crdt/durations.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { settingParsers } from './schema.ts';
import { settingPointer } from '../../crdt/plugin-schema.ts';
import { assertRole } from '../../daemon/operations/environments/edit-settings.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';

function setting(
  key: keyof typeof settingParsers,
  expected: string,
  show: EnvSetting['show'],
): Record<string, EnvSetting> {
  // `logs.keep off` would read as if it turned the log off.
  const reset = key.startsWith('logs.') ? 'default' : 'off';
  const set: EnvSetting['set'] = async (context, options, words) => {
    const node = nodeOf(context, options);
    const text = words.join(' ');
    const value = text === reset ? null : text;
    if (value !== null && settingParsers[key](text) === null)
      throw new ClusterError('INVALID', { reason: `${key} must be ${expected}, or \`${reset}\`` });
    if (value !== null && key.endsWith('.role')) assertRole(node, text);
    const puts = [{ object: 'settings', pointer: settingPointer(key), value }] as const;
    const message = `environment ${node.env}: ${key} ${text}`;
    return await editAndPlan(context, { ...options, noPlan: true }, { message, puts });
  };
  return { [key]: { set, show } };
}

export default defineHooks({
  settings: {
    ...setting('logs.keep', 'a duration from 1d to 3650d', ({ logsKeepMs }) =>
      logsKeepMs === undefined ? undefined : formatDuration(logsKeepMs),
    ),
    ...setting('logs.size', 'a size from 16M to 10Gi', ({ logsSizeBytes }) =>
      logsSizeBytes === undefined ? undefined : formatSize(logsSizeBytes),
    ),
    ...setting('logs.role', 'the name of a role', (view) => view.logsRole),
    ...setting('syslog.role', 'the name of a role', (view) => view.syslogRole),
    ...setting(
      'syslog.upstream',
      'a TCP server such as logs.example.com, 192.0.2.5:514 or [2001:db8::5]:514',
      ({ syslogUpstream: to }) =>
        to && `${to.host.includes(':') ? `[${to.host}]` : to.host}:${to.port}`,
    ),
  },
  checks: [
    {
      code: 'log-role-empty',
      find: (node) => {
        const { logsRole, syslogRole } = node.envView();
        const uses = [
          ['logs.role', logsRole, 'logs are not copied'],
          ['syslog.role', syslogRole, 'syslog is not received'],
        ] as const;
        return uses
          .filter(([, role]) => role && !node.hosts().some(({ roles }) => roles.includes(role)))
          .map(([subject, role, effect]) => ({
            subject,
            text: `${effect}, because no host has the role ${role}`,
            todo: `give a host that role, or change ${subject} with \`trellis env set\``,
          }));
      },
    },
  ],
});
