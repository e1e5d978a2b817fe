/** Messages for the delivery tests. */
import { testMessage, type Message } from '../../../plugins/notifications/delivery/message.ts';

export function messageWith(text: string, length = 1): Message {
  const message = testMessage({
    channel: 'phone',
    cluster: 'shop',
    env: 'prod',
    host: 'h1',
    reached: ['h1'],
    hostCount: 3,
    atMs: Date.now(),
  });
  const items = Array.from({ length }, (_, i) => ({
    ...message.items[0]!,
    id: `service-down:s${i}`,
    subject: `s${i}`,
    text,
    todo: text,
  }));
  return { ...message, items };
}
