/** All plugins keep their operations, but only those that hold data run on simulated hosts. */
import type { DaemonPlugin } from '../../../../daemon/plugin.ts';
import { daemonPlugins as all } from '../../../../plugins/generated/daemon.ts';
import { plugins as names } from '../../../../plugins/list.ts';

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

export const daemonPlugins = all.map((plugin, index): DaemonPlugin =>
  running.has(names[index]!) ? plugin : { operations: (tools) => plugin.operations?.(tools) ?? [] },
);
