/** The types of channels, and the URL that each needs. */
export const urlExamples = {
  ntfy: 'https://ntfy.sh/TOPIC',
  slack: 'https://hooks.slack.com/services/…',
  discord: 'https://discord.com/api/webhooks/…',
  telegram: 'https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID',
  mail: 'smtps://USER:PASSWORD@HOST',
  webhook: 'https://HOST/PATH',
  heartbeat: 'https://HOST/PATH',
} as const;

export type ChannelType = keyof typeof urlExamples;

export const channelTypes = Object.keys(urlExamples) as readonly ChannelType[];

/** Returns why a URL does not suit a type of channel, or null. It never quotes the URL. */
export function urlError(type: ChannelType, text: string): string | null {
  if (text.length > 2_000) return 'the URL is longer than the limit of 2000 characters';
  const url = /\s/.test(text.trim()) ? null : URL.parse(text.trim());
  const isValid =
    url !== null &&
    url.hostname !== '' &&
    !/%(?![\da-f]{2})/i.test(url.username + url.password) &&
    (type === 'mail' ? /^smtps?:$/ : /^https?:$/).test(url.protocol) &&
    (type !== 'mail' || /^\/?$/.test(url.pathname + url.search + url.hash)) &&
    (type !== 'ntfy' || /\/[\w-]{1,64}\/?$/.test(url.pathname)) &&
    (type !== 'telegram' ||
      (url.pathname.endsWith('/sendMessage') && Boolean(url.searchParams.get('chat_id'))));
  const encoding = text.includes('@') ? '; percent-encode / ? # % and spaces in a password' : '';
  return isValid ? null : `the URL must have the form ${urlExamples[type]}${encoding}`;
}
