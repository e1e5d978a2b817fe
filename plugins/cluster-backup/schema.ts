/** Adds the settings of the daily backup, and what a restored cluster remembers of its source. */
import { pointerOf } from '../../crdt/document/leaves.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly hasDailyBackup?: true;
    /** The program that gets the path of each daily backup. */
    readonly backupCommand?: string;
    readonly restoredAtMs?: number;
  }
}

export const dailyPointer = '/backup/daily';
export const commandPointer = '/backup/command';
export const restoredAtPointer = '/restored/at';
/** Below it, each host of the backup has the list `[roles, meta]`. */
export const restoredHostsPointer = '/restored/hosts';
export const programPattern = /^(\/[\w.+@-]+){1,32}$/;

export function restoredHostPointer(name: string): string {
  return restoredHostsPointer + pointerOf(name);
}

export default defineSchema({
  settings: {
    level: 7,
    privileges: {
      [dailyPointer]: 'none',
      [commandPointer]: 'backup.command runs a program as root',
      '/restored': 'none',
    },
    read: (leaves) => {
      const [command, atMs] = [leaves.get(commandPointer), leaves.get(restoredAtPointer)];
      const isProgram = typeof command === 'string' && programPattern.test(command);
      return {
        ...(leaves.get(dailyPointer) === true ? { hasDailyBackup: true as const } : {}),
        ...(isProgram ? { backupCommand: command } : {}),
        ...(typeof atMs === 'number' ? { restoredAtMs: atMs } : {}),
      };
    },
  },
});
