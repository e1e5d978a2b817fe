/** Sends a notification by SMTP, with curl. The URL goes to its standard input, where other users cannot see it. */
import { randomUUID } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Channel } from '../schema.ts';
import { timeoutMs } from './http.ts';
import { bodyOf, titleOf, type Failure, type Message } from './message.ts';
import { installCommand, runTool } from '../../../daemon/sdk/system.ts';

/** By curl's exit code. Its own messages name the server. */
const reasons: Readonly<Record<number, string>> = {
  6: "the mail server's name does not resolve",
  7: 'the mail server cannot be reached',
  28: 'the mail server did not respond in time; port 465 needs smtps://',
  35: 'the TLS handshake failed; ports 25 and 587 need smtp://',
  60: "the mail server's certificate is not trusted",
  64: 'the mail server does not offer STARTTLS, so the password was not sent',
  67: 'the mail server rejected the user name or password',
};

const fullCurl = 'dnf install --allowerasing curl-full libcurl-full';

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

function encodeHeader(text: string): string {
  if (/^[ -~]*$/.test(text) && !text.includes('=?')) return text;
  return text
    .match(/.{1,9}/gsu)!
    .map((part) => `=?UTF-8?B?${base64(part)}?=`)
    .join('\r\n ');
}

function mailOf(from: string, to: readonly string[], message: Message): string {
  return [
    `From: Trellis <${from}>`,
    `To: ${to.join(',\r\n ')}`,
    `Subject: ${encodeHeader(titleOf(message))}`,
    `Date: ${new Date(message.atMs).toUTCString().replace('GMT', '+0000')}`,
    `Message-ID: <${randomUUID()}@${from.split('@')[1]}>`,
    'Auto-Submitted: auto-generated',
    'MIME-Version: 1.0',
    'Content-Type: text/plain; charset=utf-8',
    'Content-Transfer-Encoding: base64',
    '',
    ...base64(bodyOf(message, 100_000).replaceAll('\n', '\r\n')).match(/.{1,76}/g)!,
    '',
  ].join('\r\n');
}

/** `dir` is where the mail is kept while curl runs. */
export async function sendMail(
  server: URL,
  { to = [], from = to[0] ?? '' }: Pick<Channel, 'to' | 'from'>,
  message: Message,
  dir: string,
): Promise<Failure | null> {
  const file = join(dir, `mail-${randomUUID()}`);
  // curl greets the server with the URL's path.
  const url = Object.assign(new URL(server), { pathname: `/${hostname()}` });
  const args = [
    ['-q', '-sS', '--globoff', '--config', '-', '--proto', '=smtp,smtps', '--noproxy', '*'],
    ['--max-time', String(timeoutMs / 1_000), '--upload-file', file, '--mail-from', from],
    url.username === '' ? [] : ['--ssl-reqd'],
    ...to.map((one) => ['--mail-rcpt', one]),
  ].flat();
  try {
    await writeFile(file, mailOf(from, to, message), { mode: 0o600 });
    const { code, stderr, isMissing } = await runTool('curl', args, {
      input: `url = ${JSON.stringify(url.href)}\n`,
    });
    if (code === 0) return null;
    if (isMissing)
      return { reason: `mail needs curl; install it with: ${installCommand(['curl'])}` };
    if (/^Protocols:(?!.* smtp)/m.test((await runTool('curl', ['-q', '--version'])).stdout))
      return { reason: `curl was built without SMTP; install a full build, as with: ${fullCurl}` };
    const [, step, status] = /(MAIL|RCPT) failed: (\d+)/.exec(stderr) ?? [];
    const who = step === 'MAIL' ? 'the sender' : 'a recipient';
    if (step !== undefined) return { reason: `the mail server rejected ${who} with ${status}` };
    const other = `the mail server did not accept the message (curl exit code ${code})`;
    return { reason: reasons[code ?? 28] ?? other };
  } finally {
    await rm(file, { force: true });
  }
}
