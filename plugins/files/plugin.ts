/** The plugin `files`. */
import { pluginApiVersion } from '../api.ts';
import type { Plugin, RunningPlugin } from '../api.ts';

export interface RunningFiles extends RunningPlugin {}

export interface FilesPorts {}

export function filesPlugin(_ports: FilesPorts): Plugin {
  return {
    name: 'files',
    apiVersion: pluginApiVersion,
    provides: [],
    requires: [],
    parseConfig: () => undefined,
    start: () =>
      Promise.resolve({
        reconcile: () => Promise.resolve({ changes: [], failures: [] }),
        stop: () => Promise.resolve(),
        purge: () => Promise.resolve(),
      }),
  };
}
