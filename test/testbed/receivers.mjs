/**
 * Receives notifications in place of ntfy, Slack, Discord, Telegram, an Alertmanager webhook and a heartbeat service,
 * and rejects requests that break their documented rules. As a program, it prints each request as a line of JSON.
 */
import { createServer } from 'node:http';

const within = (text, max) =>
  typeof text === 'string' && text.length > 0 && text.length <= max && text.isWellFormed();
const isTime = (text) => /^\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(text);

/** Each returns the text that a person would see, or false. */
const rules = {
  '/ntfy/': ({ topic, title, message, priority }, bytes) =>
    /^[\w-]{1,64}$/.test(topic) &&
    within(title, 1024) &&
    Buffer.byteLength(message) <= 4096 &&
    bytes <= 8192 &&
    priority >= 1 &&
    priority <= 5 &&
    message,
  '/slack/TOKEN': ({ text, mrkdwn }) =>
    within(text, 40_000) && !/[<>]/.test(text) && mrkdwn === false && text,
  '/discord/TOKEN?wait=true': ({ content, allowed_mentions: mentions }) =>
    within(content, 2000) &&
    mentions?.parse.length === 0 &&
    content.split('```').length === 3 &&
    content,
  '/telegram/botTOKEN/sendMessage': (body) =>
    within(body.text, 4096) && body.chat_id === '-42' && !('parse_mode' in body) && body.text,
  '/webhook/TOKEN': ({ version, status, alerts, commonAnnotations }) =>
    version === '4' &&
    (status === 'firing') === alerts.some((one) => one.status === 'firing') &&
    alerts.every(
      (one) =>
        one.labels.alertname &&
        isTime(one.startsAt) &&
        isTime(one.endsAt) &&
        /^[\da-f]{16}$/.test(one.fingerprint),
    ) &&
    commonAnnotations.description,
};

export const receiverPaths = {
  ntfy: '/ntfy/TOKEN',
  slack: '/slack/TOKEN',
  discord: '/discord/TOKEN',
  telegram: '/telegram/botTOKEN/sendMessage?chat_id=-42&parse_mode=HTML',
  webhook: '/webhook/TOKEN',
  heartbeat: '/heartbeat/TOKEN',
};

export function createReceivers(onRequest) {
  return createServer((request, response) => {
    const chunks = [];
    request.on('data', (chunk) => chunks.push(chunk));
    request.on('end', () => {
      const { url, method, headers } = request;
      const body = Buffer.concat(chunks);
      const isJson = method === 'POST' && headers['content-type'] === 'application/json';
      const text = isJson
        ? rules[url]?.(JSON.parse(body.toString()), body.length)
        : url === receiverPaths.heartbeat && 'ping';
      onRequest({ type: url.split('/')[1], text: text || null, atMs: Date.now() });
      response.writeHead(text ? 200 : 400).end();
    });
  });
}

if (import.meta.main)
  createReceivers((one) => console.log(JSON.stringify(one))).listen(8099, process.argv[2], () =>
    console.log('{}'),
  );
