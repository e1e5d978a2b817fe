/** Defines an environment's firewall settings, and validates them when reading them from the replicated configuration. */
import { isNetwork } from '../../../crdt/addresses/networks.ts';
import { compareText } from '../../../crdt/codec.ts';
import { pointerOf, segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';

export const firewallPolicies = ['own', 'declared', 'closed', 'off'] as const;
export type FirewallPolicy = (typeof firewallPolicies)[number];

/**
 * An environment's firewall settings. Unlike service changes, they do not wait for a plan to be committed: each host
 * applies them as soon as it receives them.
 */
export interface FirewallSettings {
  readonly policy: FirewallPolicy;
  /**
   * Which hosts the firewall treats as running a service: all that could run it (`potential`), or only those that
   * currently do (`actual`).
   */
  readonly hosts: 'potential' | 'actual';
  /** The port rules that operators have added, sorted by their path in the configuration. */
  readonly ports: readonly PortSetting[];
}

export interface PortRange {
  readonly protocol: 'tcp' | 'udp';
  readonly first: number;
  readonly last: number;
}

/** An operator's firewall rule for ports that Trellis does not manage. */
export interface PortSetting extends PortRange {
  /** The hosts that the rule applies to: 'all', 'role NAME' or 'host ID'. */
  readonly scope: string;
  /** The allowed source networks, true to allow everyone, or false to close the port. */
  readonly from: boolean | readonly string[];
}

export const firewallDefaults: FirewallSettings = { policy: 'own', hosts: 'potential', ports: [] };

/** The first feature level at which hosts can close ports with a firewall. */
export const firewallLevel = 6;

const firewallGroup = 'firewall';
export const policyPointer = pointerOf(firewallGroup, 'policy');
export const countedHostsPointer = pointerOf(firewallGroup, 'hosts');

export const portSettingsMax = 500;
export const portNetworksMax = 200;

const scopePattern = /^(all|(role|host) [\w.-]{1,63})$/;

/** Parses a port range such as '8080', '53/udp' or '60000-61000/udp'. Returns null if it is invalid. */
export function readPortRange(text: string): PortRange | null {
  const [, from, to = from, protocol] =
    /^([1-9]\d{0,4})(?:-([1-9]\d{0,4}))?(?:\/(tcp|udp))?$/.exec(text) ?? [];
  const [first, last] = [Number(from), Number(to)];
  if (!(first <= last && last <= 65_535)) return null;
  return { protocol: protocol === 'udp' ? 'udp' : 'tcp', first, last };
}

export function portRangeText({ protocol, first, last }: PortRange): string {
  return `${first}${last === first ? '' : `-${last}`}/${protocol}`;
}

export function hasPort(
  range: PortRange,
  { protocol, port }: { readonly protocol: string; readonly port: number },
): boolean {
  return range.protocol === protocol && range.first <= port && port <= range.last;
}

export function portPointer(scope: string, range: PortRange): string {
  return pointerOf(firewallGroup, 'ports', scope, portRangeText(range));
}

/** Reads the firewall settings, ignoring invalid values. Returns undefined if all of them are defaults. */
export function readFirewallSettings(
  leaves: ReadonlyMap<string, LeafValue>,
): FirewallSettings | undefined {
  const policy = firewallPolicies.find((one) => one === leaves.get(policyPointer)) ?? 'own';
  const hosts = leaves.get(countedHostsPointer) === 'actual' ? 'actual' : 'potential';
  const ports = [...leaves.keys()]
    .filter((pointer) => pointer.startsWith(`/${firewallGroup}/ports/`))
    .toSorted(compareText)
    .flatMap((pointer) => portSettingOf(pointer, leaves.get(pointer) ?? null) ?? [])
    .slice(0, portSettingsMax);
  const isDefault = policy === 'own' && hosts === 'potential' && ports.length === 0;
  return isDefault ? undefined : { policy, hosts, ports };
}

function portSettingOf(pointer: string, value: LeafValue): PortSetting | null {
  const [, , scope = '', text = ''] = segmentsOf(pointer);
  const range = readPortRange(text);
  if (range === null || !scopePattern.test(scope) || pointer !== portPointer(scope, range))
    return null;
  if (typeof value === 'boolean') return { ...range, scope, from: value };
  const isList = Array.isArray(value) && value.length > 0 && value.length <= portNetworksMax;
  return isList && value.every(isNetwork) ? { ...range, scope, from: value } : null;
}
