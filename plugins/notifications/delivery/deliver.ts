/** Looks up a channel's URL and sends a message to it. */
import { isIPv6 } from 'node:net';
import { secretSource } from '../../api.ts';
import { mailRelays } from '../../servers/service.ts';
import { secretOf, type Channel } from '../schema.ts';
import { urlError } from '../schema/channel-types.ts';
import { formats } from './formats.ts';
import { sendHttp } from './http.ts';
import { sendMail } from './mail.ts';
import type { Failure, Message } from './message.ts';
import type { HostContext } from '../../../daemon/sdk/daemon.ts';

/** A new value takes a moment to arrive from the vault. */
const secretWaitMs = 5_000;

export async function deliver(
  context: HostContext,
  channel: Channel,
  message: Message,
): Promise<Failure | null> {
  const { timers, runDir, member } = context;
  const secret = secretOf(channel);
  const read = (): string | null | undefined =>
    context.find(secretSource)?.credential(secret)?.text;
  await timers.poll({ everyMs: 100, timeoutMs: secretWaitMs }, () => read() !== null);
  const text = read();
  if (text === null)
    return { reason: `this host has not received secret ${secret}; run \`trellis secret vault\`` };
  const relays = channel.type === 'mail' ? mailRelays(member.node).slice(0, 3) : [];
  const urls =
    text === undefined ? relays.map((one) => `smtp://${isIPv6(one) ? `[${one}]` : one}`) : [text];
  let failure: Failure | null = { reason: `secret ${secret} has no value` };
  for (const one of urls) {
    const reason = urlError(channel.type, one);
    if (reason !== null) return { reason };
    const url = new URL(one.trim());
    failure = await (channel.type === 'mail'
      ? sendMail(url, channel, message, runDir)
      : sendHttp(formats[channel.type](url, message), timers));
    if (failure === null) break;
  }
  return failure;
}
