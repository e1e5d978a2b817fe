/** The state of each channel, as any host can derive it. */
import type { HostView } from '../../crdt/model.ts';
import { mailRelays } from '../servers/service.ts';
import type { ChannelRow } from './answers.ts';
import { publishedLedgers } from './ledger.ts';
import { secretOf, type Channel } from './schema.ts';
import { sendersOf } from './service.ts';
import { isoTime } from '../../daemon/sdk/basics.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

export function activeChannels(node: NodeApi): readonly Channel[] {
  const plan = node.committedPlan();
  return plan?.isAccepted === true && node.exclusion() === null ? (plan.inputs.channels ?? []) : [];
}

export function onlineSenders(node: NodeApi, channel: Channel): readonly HostView[] {
  return sendersOf(node.committedPlan()!.inputs, channel)
    .flatMap(({ id }) => node.hosts().find((host) => host.id === id) ?? [])
    .filter(({ liveness }) => liveness === 'alive' || liveness === 'suspect');
}

/** Returns why no host can send to a channel, or null. */
export function setupError(node: NodeApi, channel: Channel): string | null {
  const secret = secretOf(channel);
  const hasUrl = node.envView().secrets.get(secret)?.version !== undefined;
  if (!hasUrl && (channel.type !== 'mail' || mailRelays(node).length === 0))
    return `it has no URL; run \`trellis secret put ${secret}\``;
  if (onlineSenders(node, channel).length > 0) return null;
  return channel.role === undefined
    ? 'none of its senders is online'
    : `no sender of role ${channel.role} is online`;
}

export function channelRow(node: NodeApi, channel: Channel): ChannelRow {
  const { name, type, severity, afterMs, repeatMs = null, to = [], source } = channel;
  const ledgers = publishedLedgers(node, channel.id);
  const deliveredMs = Math.max(0, ...ledgers.map((one) => one.deliveredMs));
  const senders = onlineSenders(node, channel);
  const failed = ledgers.filter(
    ({ failedMs, host }) => failedMs > deliveredMs && senders.some(({ id }) => id === host.id),
  );
  const [failure] = failed.toSorted((a, b) => b.failedMs - a.failedMs);
  const setup = setupError(node, channel);
  const isFailing = setup !== null || failed.length === senders.length;
  return {
    name,
    type,
    to,
    severity,
    afterMs,
    repeatMs,
    source,
    senders: senders.map((one) => one.name),
    state: isFailing ? 'failing' : deliveredMs === 0 ? 'unused' : 'ok',
    deliveredAt: deliveredMs === 0 ? null : isoTime(deliveredMs),
    error: setup ?? (failure === undefined ? null : `${failure.error} (from ${failure.host.name})`),
  };
}
