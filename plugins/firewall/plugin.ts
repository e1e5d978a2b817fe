/** The plugin `firewall`. */
import { pluginApiVersion } from '../api.ts';
import type { Plugin, RunningPlugin } from '../api.ts';

export interface RunningFirewall extends RunningPlugin {}

export interface FirewallPorts {}

export function firewallPlugin(_ports: FirewallPorts): Plugin {
  return {
    name: 'firewall',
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
