/** The HTTP request for each type of channel. Text is never sent as markup, and cannot mention anyone. */
import { createHash } from 'node:crypto';
import type { ChannelType } from '../schema/channel-types.ts';
import { bodyOf, summaryOf, titleOf, type Message } from './message.ts';

/** A request without a body is a GET. */
export interface HttpRequest {
  readonly url: URL;
  readonly body?: object;
}

const suppressEmbeds = 1 << 2;

export const formats: Readonly<
  Record<Exclude<ChannelType, 'mail'>, (url: URL, message: Message) => HttpRequest>
> = {
  heartbeat: (url) => ({ url }),
  webhook: (url, message) => ({ url, body: alertmanagerBody(message) }),
  // ntfy takes JSON only at its root URL, and limits the JSON to twice the 4,096 bytes of a message.
  ntfy: (url, message) => {
    const [, pathname = '', topic] = /^(.*\/)([^/]+)\/?$/.exec(url.pathname) ?? [];
    const open = message.items.filter(({ isResolved }) => !isResolved);
    return {
      url: Object.assign(new URL(url), { pathname }),
      body: {
        topic,
        title: titleOf(message),
        message: bodyOf(message, 3_500),
        priority: open.some(({ severity }) => severity === 'bad') ? 4 : 3,
        tags: [open.length > 0 ? 'warning' : 'white_check_mark'],
      },
    };
  },
  slack: (url, message) => {
    const text = bodyOf(message, 4_000)
      .replaceAll('&', '&amp;')
      .replaceAll('<', '&lt;')
      .replaceAll('>', '&gt;');
    return { url, body: { text, mrkdwn: false, unfurl_links: false, unfurl_media: false } };
  },
  // Discord has no plain text mode, so the text goes in a code block that it cannot close.
  discord: (webhook, message) => {
    const url = new URL(webhook);
    // Otherwise Discord also reports success for a message that it does not save.
    url.searchParams.set('wait', 'true');
    const content = `\`\`\`\n${bodyOf(message, 1_990).replaceAll('`', "'")}\n\`\`\``;
    return { url, body: { content, allowed_mentions: { parse: [] }, flags: suppressEmbeds } };
  },
  telegram: (url, message) => {
    const text = bodyOf(message, 4_096);
    const { parse_mode: _markup, ...options } = Object.fromEntries(url.searchParams);
    // Telegram finds no mentions or commands in preformatted text.
    const entities = [{ type: 'pre', offset: 0, length: text.length }];
    const body = { ...options, text, entities, link_preview_options: { is_disabled: true } };
    return { url: Object.assign(new URL(url), { search: '' }), body };
  },
};

/** Version 4 of Alertmanager's webhook format. */
function alertmanagerBody(message: Message): object {
  const { cluster, env, channel, items, atMs } = message;
  const alerts = items.map((item) => ({
    status: item.isResolved ? 'resolved' : 'firing',
    labels: {
      alertname: item.id.split(':')[0],
      cluster,
      env,
      finding: item.id,
      severity: item.severity === 'bad' ? 'critical' : 'warning',
    },
    annotations: { summary: summaryOf(item), description: item.todo },
    startsAt: new Date(item.sinceMs).toISOString(),
    endsAt: item.isResolved ? new Date(atMs).toISOString() : '0001-01-01T00:00:00Z',
    generatorURL: '',
    fingerprint: createHash('sha256')
      .update(`${cluster}/${env}/${item.id}`)
      .digest('hex')
      .slice(0, 16),
  }));
  // Receivers close the incident of a group when it is resolved, so a group covers only the findings in its message.
  const groupKey = `${cluster}/${env}/${alerts.map(({ fingerprint }) => fingerprint).toSorted()[0]}`;
  return {
    version: '4',
    groupKey,
    truncatedAlerts: 0,
    status: items.every(({ isResolved }) => isResolved) ? 'resolved' : 'firing',
    receiver: channel,
    groupLabels: { cluster, env },
    commonLabels: { cluster, env },
    commonAnnotations: { summary: titleOf(message), description: bodyOf(message, 4_000) },
    externalURL: '',
    alerts,
  };
}
