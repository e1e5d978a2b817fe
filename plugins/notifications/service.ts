/** Which hosts send to a channel, and therefore receive its secret. */
import { compareText } from '../../crdt/codec.ts';
import type { HostId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { PlanHost, PlanInputs } from '../../crdt/plan.ts';
import { secretOf, type Channel } from './schema.ts';
import { urlError } from './schema/channel-types.ts';
import { isHeld } from '../../crdt/held-hosts.ts';
import { isWitness, witnessLevel } from '../../crdt/witness-hosts.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

const sendersMax = 3;

const sortedHosts = memoized(({ hosts }: PlanInputs) =>
  hosts.filter(({ meta }) => !isHeld(meta)).toSorted((a, b) => compareText(a.id, b.id)),
);

/** Lists the senders in order. They follow from the plan alone, so all hosts agree on them without a quorum. */
export function sendersOf(
  inputs: PlanInputs,
  { role }: Pick<Channel, 'role'>,
): readonly PlanHost[] {
  const all = sortedHosts(inputs);
  if (role !== undefined)
    return all.filter(({ roles }) => roles.includes(role)).slice(0, sendersMax);
  const knowsWitnesses = all.every(({ level = 1 }) => level >= witnessLevel);
  const trusted = all.filter(
    (host) => host.meta['voter'] !== 'never' && !(knowsWitnesses && isWitness(host)),
  );
  return (trusted.length > 0 ? trusted : all).slice(0, sendersMax);
}

export function channelSecretsOf(inputs: PlanInputs, host: HostId): readonly string[] {
  return (inputs.channels ?? [])
    .filter((one) => sendersOf(inputs, one).some(({ id }) => id === host))
    .map(secretOf);
}

export function channelsUsing({ channels }: EnvView, secret: string): readonly Channel[] {
  return [...channels.values()].filter((one) => secretOf(one) === secret);
}

/** Returns why a value does not suit the channels that use the secret, or null. */
export function channelSecretError(view: EnvView, secret: string, text: string): string | null {
  for (const { name, type } of channelsUsing(view, secret)) {
    const reason = urlError(type, text);
    if (reason !== null) return `channel ${name} uses secret ${secret}, so ${reason}`;
  }
  return null;
}

/** Records an event that is no lasting problem. Each channel that receives warnings gets it once. */
export function announce(
  node: Pick<NodeApi, 'emit'>,
  kind: string,
  subject: string,
  text: string,
): void {
  // The event log would cut a longer text anywhere, even inside a command.
  const short = text.length > 400 ? `${text.slice(0, 398).replace(/; [^;]*$/, '')} …` : text;
  node.emit({ kind, severity: 'info', text: short, details: { announce: subject } });
}
