/** Adds the settings of the private network and the range of allocated public ports. */
import { readNetwork } from '../../crdt/addresses/networks.ts';
import { numberMax, numberMin, type NumberRange } from '../../crdt/addresses/numbers.ts';
import { overlaps, prefixLengthOf } from '../../crdt/addresses/tunnel-address.ts';
import { encryptionStages, type EncryptionStage } from '../../crdt/facts/tunnel-fact.ts';
import { defineSchema, type PluginSettings, parseSettings } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** Defaults to 'off'. */
    readonly encryption?: EncryptionStage;
    readonly networkRange?: string;
    readonly networkMtu?: number;
    readonly portRange?: NumberRange;
  }
}

export const mtuMin = 576;

const privateNetworks = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '198.18.0.0/15',
];
const reservedPorts = [
  [7440, 7442],
  [8443, 8443],
  [numberMin, numberMax],
] as const;

/** Each parses the stored text, and returns null for an invalid value. */
export const settingParsers = {
  'network.encrypt': (text) => {
    const encryption = encryptionStages.find((stage) => stage === text);
    return encryption === undefined ? null : { encryption };
  },
  'network.range': (text) => {
    const networkRange = readNetwork(text) ?? '';
    const length = prefixLengthOf(networkRange);
    const isValid =
      length >= 16 && length <= 24 && privateNetworks.some((one) => overlaps(one, networkRange));
    return isValid ? { networkRange } : null;
  },
  'network.mtu': (text) => {
    const networkMtu = /^\d+$/.test(text) ? Number(text) : 0;
    return networkMtu >= mtuMin && networkMtu <= 8_920 ? { networkMtu } : null;
  },
  'ports.range': (text) => {
    const [, min = 0, max = 0] = /^(\d+) ?[-:] ?(\d+)$/.exec(text)?.map(Number) ?? [];
    const isFree = reservedPorts.every(([first, last]) => max < first || min > last);
    return isFree && min >= 1_024 && min <= max && max <= 65_535
      ? { portRange: { min, count: max - min + 1 } }
      : null;
  },
} satisfies Record<string, (text: string) => PluginSettings | null>;

export type SettingKey = keyof typeof settingParsers;

export function formatPortRange({ min, count }: NumberRange): string {
  return `${min}-${min + count - 1}`;
}

export default defineSchema({
  settings: {
    level: 7,
    privileges: {
      '/network/encrypt': 'network.encrypt decides whether traffic between hosts is encrypted',
      '/network/range': 'network.range adds routes to every host',
      '/network/mtu': 'none',
      '/ports/range': 'none',
    },
    read: (leaves) => parseSettings(leaves, settingParsers),
  },
});
