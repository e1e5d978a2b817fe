/** All plugins keep their operations, but only those that hold data run on simulated hosts. */
import type { DaemonPlugin } from '../../../../daemon/process/plugin.ts';
import {
  daemonPluginOwners as owners,
  daemonPlugins as all,
} from '../../../../plugins/generated/daemon.ts';
import { backgroundPlugin } from '../../../../plugins/shared/background-plugin.ts';
import { currentOrNull } from '../kernel.ts';

export const daemonPluginOwners = [...owners, 'buggy'];

const running = new Set([
  'storage',
  'block',
  'files',
  'reboots',
  'secrets',
  'backups',
  'capacity',
  'upgrade',
  'permissions',
  'tokens',
  'git',
  'forks',
]);

const listed = all.map((plugin, index): DaemonPlugin => {
  const idle: DaemonPlugin = { operations: (tools) => plugin.operations?.(tools) ?? [] };
  if (owners[index] !== 'updates') return running.has(owners[index]!) ? plugin : idle;
  // Automatic updates run only in clusters with the extra `registry`.
  return Object.defineProperty(idle, 'host', {
    get: () => (currentOrNull()?.kernel.imageBuilds === 0 ? undefined : plugin.host?.bind(plugin)),
  });
});

const withBug: DaemonPlugin['host'] = ({ member, timers }) => {
  const task = (): void => {
    if (member.node.envView().isFrozen) throw new TypeError('the environment is frozen');
  };
  return {
    plugin: backgroundPlugin('buggy'),
    background: { start: () => void timers.every(1_000, task) },
  };
};

/** On machines with the file `/etc/buggy-plugin`, its periodic task throws while the environment is frozen. */
const buggy: DaemonPlugin = Object.defineProperty({}, 'host', {
  get: () => (currentOrNull()?.machine.files.find('/etc/buggy-plugin') ? withBug : undefined),
});

export const daemonPlugins = [...listed, buggy];
