/** `trellis firewall allow | close`: operators' rules for ports that Trellis does not manage. */
import { networkHint, readNetwork } from '../../../crdt/addresses/networks.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import {
  firewallDefaults,
  portNetworksMax,
  portPointer,
  portRangeText,
  portSettingsMax,
  readPortRange,
  hasPort,
} from '../schema/settings.ts';
import type { PortRange, PortSetting } from '../schema/settings.ts';
import { usualPorts } from '../host/policy.ts';
import { invalid } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type commands from '../commands.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { editSettings, assertRole } from '../../../daemon/operations/environments/edit-settings.ts';

type PortGiven = ParamsOf<(typeof commands)['firewall close']>;

/**
 * Allows or closes a port. `from` lists the allowed networks as typed; an empty list allows everyone, and null closes
 * the port. Throws INVALID or NOT_FOUND.
 */
export async function setHostPort(
  context: OperationContext,
  given: PortGiven,
  from: readonly string[] | null,
  neverClosed: readonly number[],
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const range = readPortRange(given.port);
  if (range === null)
    throw invalid(
      `PORT must look like 8080, 53/udp or 60000-61000/udp, not ${JSON.stringify(given.port)}`,
    );
  const { scope, words, includes } = scopeOf(node, given);
  const { policy, ports } = node.envView().firewall ?? firewallDefaults;
  const text = portRangeText(range);
  const same = ports.filter((one) => portRangeText(one) === text);
  // The new rule replaces narrower rules for the same port on all hosts that it covers.
  const overruled = same.filter((one) => one.scope !== scope && includes(one.scope));
  if (
    ports.length - overruled.length >= portSettingsMax &&
    !same.some((one) => one.scope === scope)
  )
    throw invalid(
      `an environment can have at most ${portSettingsMax} port rules; use a port range, or a role instead of individual hosts`,
    );
  const value = from !== null && (from.length === 0 || networksOf(from));
  const put = (where: string, leaf: LeafPut['value']): LeafPut => {
    return { object: 'settings', pointer: portPointer(where, range), value: leaf };
  };
  const puts = [...overruled.map((one) => put(one.scope, null)), put(scope, value)];
  const who = typeof value === 'boolean' ? '' : ` from ${value.join(', ')}`;
  const message = `firewall: ${text} is ${from === null ? 'closed' : `allowed${who}`} on ${words}`;
  const obstacles = value === true ? [] : staysOpen(node, range, ports, neverClosed);
  const isKnown = obstacles.length > 0 || same.some((one) => one.from !== false);
  const inactive = `the firewall policy is ${policy}, so this rule takes effect only after \`trellis env set firewall closed\``;
  const warnings = [
    ...(policy === 'closed' ? [] : [inactive]),
    ...obstacles,
    ...(from === null && !isKnown ? await unknownPortWarnings(context, given, range) : []),
  ];
  return editSettings(context, given, { message, puts }, warnings);
}

function scopeOf(
  node: NodeApi,
  { host, role }: PortGiven,
): { scope: string; words: string; includes: (scope: string) => boolean } {
  if (host !== undefined && role !== undefined)
    throw invalid('specify either a host or a role, not both');
  if (host !== undefined) {
    const { id, name } = findHost(node, host);
    return { scope: `host ${id}`, words: name, includes: () => false };
  }
  if (role === undefined) return { scope: 'all', words: 'all hosts', includes: () => true };
  assertRole(node, role);
  const hosts = node.hosts().filter(({ roles }) => roles.includes(role));
  const includes = (scope: string): boolean => hosts.some(({ id }) => scope === `host ${id}`);
  return { scope: `role ${role}`, words: `hosts with role ${role}`, includes };
}

function networksOf(words: readonly string[]): readonly string[] {
  const typed = words.flatMap((word) => word.split(','));
  const networks = typed.map((word) => {
    const network = readNetwork(word);
    if (network === null)
      throw invalid(`--from must be ${networkHint}, not ${JSON.stringify(word)}`);
    return network;
  });
  if (networks.length > portNetworksMax)
    throw invalid(`--from accepts at most ${portNetworksMax} networks`);
  return [...new Set(networks)];
}

/** Returns the reasons why a port stays open even though the command appears to close it. */
function staysOpen(
  node: NodeApi,
  range: PortRange,
  rules: readonly PortSetting[],
  neverClosed: readonly number[],
): readonly string[] {
  const has = (protocol: string, port: number): boolean => hasPort(range, { protocol, port });
  const wider = rules.filter(
    (one) =>
      one.from !== false && portRangeText(one) !== portRangeText(range) && overlap(one, range),
  );
  const services = [...node.envView().services.values()].filter(({ ports }) =>
    ports.some(({ protocol, host }) => has(protocol, host ?? 0)),
  );
  return [
    ...([22, ...usualPorts, ...neverClosed].some((port) => has('tcp', port))
      ? ['the ports of SSH and of Trellis itself are never closed']
      : []),
    ...wider.map(
      (one) => `${portRangeText(one)} is also allowed, and stays open until you close it`,
    ),
    ...services.map(
      ({ name }) =>
        `this rule has no effect where the port is published by service ${name}: use that service's \`allow\` setting instead (under \`x-trellis\` in a Compose file)`,
    ),
  ];
}

/**
 * Warns about a probable typo if the given host, or by default this one, has no such port. There is no warning if the
 * host cannot list its ports.
 */
async function unknownPortWarnings(
  context: OperationContext,
  given: PortGiven,
  range: PortRange,
): Promise<readonly string[]> {
  const node = nodeOf(context);
  const host =
    given.host === undefined
      ? node.hosts().find(({ id }) => id === node.self.host)
      : findHost(node, given.host);
  if (host?.liveness !== 'alive') return [];
  const answer = await runOn(context, host, callOf('firewall/show', {})).catch(() => null);
  const ranges = (answer?.rows ?? []).flatMap(({ port }) => readPortRange(port) ?? []);
  if (ranges.length === 0 || ranges.some((one) => overlap(one, range))) return [];
  const others = given.host === undefined ? '; other hosts were not checked' : '';
  return [
    `${host.name} has no open or allowed port ${portRangeText(range)}: check the port with \`trellis firewall show --host ${host.name}\`${others}`,
  ];
}

function overlap(a: PortRange, b: PortRange): boolean {
  return a.protocol === b.protocol && a.first <= b.last && b.first <= a.last;
}
