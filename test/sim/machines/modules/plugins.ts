/** All plugins keep their operations, but only those that hold data run on simulated hosts. */
import type { DaemonPlugin } from '../../../../daemon/plugin.ts';
import {
  daemonPluginOwners as owners,
  daemonPlugins as all,
} from '../../../../plugins/generated/daemon.ts';
import { plugins as names } from '../../../../plugins/list.ts';
import { currentOrNull } from '../kernel.ts';

export const daemonPluginOwners = owners;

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
]);

export const daemonPlugins = all.map((plugin, index): DaemonPlugin => {
  const idle: DaemonPlugin = { operations: (tools) => plugin.operations?.(tools) ?? [] };
  if (names[index] !== 'updates') return running.has(names[index]!) ? plugin : idle;
  // Automatic updates run only in clusters with the extra `registry`.
  return Object.defineProperty(idle, 'host', {
    get: () => (currentOrNull()?.kernel.imageBuilds === 0 ? undefined : plugin.host?.bind(plugin)),
  });
});
