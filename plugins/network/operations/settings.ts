/** The `network.*` and `ports.range` keys of `trellis env set`. */
import { encryptionStages, type EncryptionStage } from '../../../crdt/facts/tunnel-fact.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { settingPointer } from '../../../crdt/plugin-schema.ts';
import { ClusterError, invalid } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { EnvSetting } from '../../../daemon/operations/operation-hooks.ts';
import { rangeConflict } from '../host/routes.ts';
import { isRemote, membersOf, rangeOf, type Member } from '../mesh.ts';
import { formatPortRange, mtuMin, settingParsers, type SettingKey } from '../schema.ts';
import { networkProblems } from './status.ts';
import { defaultRange } from '../../../crdt/addresses/tunnel-address.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { pollUntil, waitAtMost } from '../../../daemon/operations/until.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { editAndPlan, type EditOptions } from '../../../daemon/operations/planning/planning.ts';
import { liveInstances } from '../../../daemon/health/state/live-instances.ts';

/** After a reload, haproxy's previous process still uses the previous path for clients that have been idle this long. */
const keepAliveMs = 62_000;
const drainMs = 3_000;
const connectMsMax = 45_000;

const progress: Readonly<Record<EncryptionStage, string>> = {
  off: 'removing the tunnels',
  accepting: 'sending in plain text, and accepting both paths',
  sending: 'sending through the tunnels, and accepting both paths',
  on: 'closing the unencrypted path',
};

export const networkSettings: Readonly<Record<SettingKey, EnvSetting>> = {
  'network.encrypt': { set: setEncryption, show: ({ encryption }) => encryption },
  'network.range': { set: setRange, show: ({ networkRange }) => networkRange },
  'network.mtu': {
    set: plainSetting('network.mtu', `a number from ${mtuMin} to 8920`, 'auto'),
    show: ({ networkMtu }) => networkMtu?.toString(),
  },
  'ports.range': {
    set: plainSetting(
      'ports.range',
      'a range such as 30000-30999, above 1023 and without 7440-7442, 8443 and 20000-29999',
      'off',
    ),
    show: ({ portRange }) => portRange && formatPortRange(portRange),
  },
};

function write(
  context: OperationContext,
  options: EditOptions,
  key: SettingKey,
  value: string | null,
): Promise<EditAnswer> {
  const message = `environment ${nodeOf(context, options).env}: ${key} ${value ?? 'unset'}`;
  const puts = [{ object: 'settings', pointer: settingPointer(key), value }] as const;
  return editAndPlan(context, { ...options, noPlan: true }, { message, puts });
}

function plainSetting(key: SettingKey, expected: string, reset: string): EnvSetting['set'] {
  return async (context, options, words) => {
    const text = words.join(' ');
    const isReset = text === reset || text === 'off';
    if (!isReset && settingParsers[key](text) === null)
      throw invalid(`${key} must be ${expected}, or \`${reset}\``);
    return await write(context, options, key, isReset ? null : text);
  };
}

async function setRange(
  context: OperationContext,
  options: EditOptions,
  words: readonly string[],
): Promise<EditAnswer> {
  const node = nodeOf(context, options);
  const text = words.join(' ');
  const range = ['default', 'off'].includes(text)
    ? defaultRange
    : settingParsers['network.range'](text)?.networkRange;
  if (range === undefined)
    throw invalid(
      'network.range must be a private IPv4 network from /16 to /24, such as 10.215.0.0/16',
    );
  await refuseOverlap(context, range);
  const isInUse =
    range !== rangeOf(node) && membersOf(node).some(({ tunnel }) => tunnel.state === 'up');
  const warnings = isInUse
    ? ['the hosts get new addresses, which interrupts the connections between them']
    : [];
  return { ...(await write(context, options, 'network.range', range)), warnings };
}

async function refuseOverlap(context: OperationContext, range: string): Promise<void> {
  const members = membersOf(nodeOf(context));
  const online = members.filter(({ liveness }) => liveness !== 'dead');
  // A host that cannot be asked checks its own routes before it takes an address.
  const { answers } = await askHosts(context, online, callOf('network/routes', {}), 10_000);
  const published = members.map((one) => ({ host: one.name, routes: one.fact?.addresses ?? [] }));
  const conflict = rangeConflict(range, [...answers, ...published]);
  if (conflict !== null) throw new ClusterError('CONFLICT', conflict);
}

/** Takes all hosts through the steps together, so that none sends on a path that another does not accept. */
async function setEncryption(
  context: OperationContext,
  options: EditOptions,
  words: readonly string[],
): Promise<EditAnswer> {
  const node = nodeOf(context, options);
  const target = words.join(' ');
  if (target !== 'on' && target !== 'off') throw invalid('network.encrypt must be `on` or `off`');
  const set = (stage: EncryptionStage, dryRun = false): Promise<EditAnswer> =>
    write(context, { ...options, wait: false, dryRun }, 'network.encrypt', stage);
  const { encryption: current = 'off' } = node.envView();
  const members = membersOf(node);
  if (current === target || !members.some((one) => isRemote(members[0]!, one)))
    return await set(target, options.dryRun);
  let answer = await set(target, true);
  const warnings = consequences(members, target);
  if (target === 'on') await refuseOverlap(context, rangeOf(node));
  if (options.dryRun === true) return { ...answer, warnings };
  const order = target === 'on' ? encryptionStages : encryptionStages.toReversed();
  for (const stage of order.slice(Math.max(1, order.indexOf(current)))) {
    if (stage === target) await drain(context, node, options.timeoutMs);
    const isSetup = target === 'on' && stage === 'accepting';
    context.progress(isSetup ? 'creating the tunnels' : progress[stage]);
    answer = await set(stage);
    try {
      await waitForStage(context, stage, target, options.timeoutMs);
      const isConnected = (): true | null => networkProblems(node).length === 0 || null;
      if (isSetup && !(await waitAtMost(context, connectMsMax, isConnected)))
        throw stillOff(networkProblems(node)[0]!);
    } catch (error) {
      if (isSetup && error instanceof ClusterError && error.code === 'CONFLICT') await set('off');
      throw error;
    }
  }
  return { ...answer, warnings };
}

function consequences(members: readonly Member[], target: 'on' | 'off'): readonly string[] {
  const offline = members.filter(({ liveness }) => liveness === 'dead').map(({ name }) => name);
  const ipv6 = members.filter(({ address }) => address?.includes(':')).map(({ name }) => name);
  const hasNat = members.some(
    ({ tunnel }) => Object.keys({ ...tunnel.relays, ...tunnel.seen }).length > 0,
  );
  const warnings = [
    target === 'on'
      ? 'connections that were already open stay unencrypted until they close; `trellis service restart NAME` closes those of a service'
      : 'connections that are still open in the tunnels are interrupted',
  ];
  if (target === 'off' && hasNat)
    warnings.push('services on hosts behind NAT become unreachable from other hosts');
  if (target === 'off' && ipv6.length > 0)
    warnings.push(
      `services on ${firstOf(ipv6)} become unreachable from other hosts, because the unencrypted path needs IPv4`,
    );
  if (offline.length > 0)
    warnings.push(`services on ${firstOf(offline)} are unreachable until the daemon there is back`);
  return warnings;
}

function stillOff({ text, todo }: { readonly text: string; readonly todo: string }): ClusterError {
  return new ClusterError('CONFLICT', { reason: `encryption stays off, because ${text}`, todo });
}

async function waitForStage(
  context: OperationContext,
  stage: EncryptionStage,
  target: string,
  timeoutMs: number,
): Promise<void> {
  const node = nodeOf(context);
  let pending: readonly Member[] = [];
  const check = (): true | null => {
    const members = membersOf(node);
    const online = members.filter(({ liveness }) => liveness !== 'dead');
    const failed = online.find(({ tunnel }) => tunnel.problem !== null);
    if (failed !== undefined && target === 'on' && stage === 'accepting')
      throw stillOff(networkProblems(node)[0]!);
    pending = online.filter(({ tunnel }) =>
      target === 'on'
        ? tunnel.stage !== stage || tunnel.state !== 'up' || tunnel.peerCount < online.length - 1
        : tunnel.stage !== stage && tunnel.address !== null,
    );
    return pending.length === 0 ? true : null;
  };
  const timedOut = () => ({
    what: `switching ${firstOf(pending.map(({ name }) => name))}`,
    todo: `check \`trellis network show\`, and continue with \`trellis env set network.encrypt ${target}\``,
  });
  await pollUntil(context, { timeoutMs, check, timedOut });
}

async function drain(context: OperationContext, node: NodeApi, timeoutMs: number): Promise<void> {
  const { services, sites } = node.envView();
  if (services.size === 0) return;
  const waitMs = sites.size > 0 ? keepAliveMs : drainMs;
  context.progress(`waiting ${waitMs / 1_000} s for requests on the previous path`);
  await context.timers.sleep(waitMs, context.signal);
  // These containers have a host's previous address in their settings until they are replaced.
  const outdated = (): readonly string[] =>
    liveInstances(node).flatMap(({ fact: { service, instance, isDue } }) =>
      isDue && services.get(service)?.dependsOn.some(({ onChange }) => onChange === 'restart')
        ? instance
        : [],
    );
  if (outdated().length > 0) context.progress(`waiting for the restart of ${firstOf(outdated())}`);
  await pollUntil(context, {
    timeoutMs,
    check: () => outdated().length === 0 || null,
    timedOut: () => ({
      what: `restarting ${firstOf(outdated())}`,
      todo: 'both paths stay open; check `trellis ps`, and run this command again',
    }),
  });
}
