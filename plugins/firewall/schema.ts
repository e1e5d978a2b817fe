/** Adds the firewall settings to the configuration. */
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { firewallLevel, readFirewallSettings, type FirewallSettings } from './schema/settings.ts';
import { outgoingKeys, readOutgoing, type OutgoingSettings } from './schema/outgoing.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The environment's firewall settings. Defaults to `firewallDefaults`. */
    readonly firewall?: FirewallSettings;
    readonly outgoing?: OutgoingSettings;
  }
}

export default defineSchema({
  settings: {
    level: firewallLevel,
    privileges: {
      '/firewall': { what: 'the firewall decides who can reach the hosts', wasOpen: true },
      ...Object.fromEntries(
        outgoingKeys.map((key) => [
          `/outgoing/${key}`,
          `outgoing.${key} changes where hosts may connect`,
        ]),
      ),
    },
    read: (leaves) => {
      const firewall = readFirewallSettings(leaves);
      const outgoing = readOutgoing((key) => leaves.get(`/outgoing/${key}`));
      const isSet = outgoingKeys.some((key) => outgoing[key].length > 0);
      return { ...(firewall && { firewall }), ...(isSet && { outgoing }) };
    },
  },
});
