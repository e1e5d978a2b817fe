/** Sends one HTTP request to a receiver. It follows no redirect, and no error contains any part of the URL. */
import { request as httpRequest, STATUS_CODES, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { getCACertificates } from 'node:tls';
import type { HttpRequest } from './formats.ts';
import type { Failure } from './message.ts';
import type { Timers } from '../../timers.ts';

/** Shorter than a sender's turn, so that a slow receiver causes no duplicate. */
export const timeoutMs = 10_000;

const reasons: Readonly<Record<string, string>> = {
  ABORT_ERR: `the server did not respond within ${timeoutMs / 1_000} s`,
  ECONNREFUSED: 'the connection was refused',
  ENOTFOUND: "the server's name does not resolve",
  EAI_AGAIN: "the server's name does not resolve",
  EPROTO: 'the server does not speak TLS on that port',
};

export async function sendHttp(
  { url, body }: HttpRequest,
  timers: Timers,
): Promise<Failure | null> {
  const isTls = url.protocol === 'https:';
  const options = {
    method: body === undefined ? 'GET' : 'POST',
    headers: {
      'user-agent': 'trellis',
      ...(body !== undefined && { 'content-type': 'application/json' }),
    },
    signal: timers.timeout(timeoutMs),
    agent: false,
    ...(isTls && { ca: [...new Set([...getCACertificates(), ...getCACertificates('system')])] }),
  };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (isTls ? httpsRequest : httpRequest)(url, options, resolve)
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    if (response.statusCode! >= 300) return await failureOf(response, url);
    response.destroy();
    return null;
  } catch (error) {
    const { code = 'unknown error' } = error as NodeJS.ErrnoException;
    const what = /CERT|VERIFY/.test(code)
      ? "the server's certificate is not trusted"
      : 'the request failed';
    return { reason: reasons[code] ?? `${what} (${code})` };
  }
}

async function failureOf(response: IncomingMessage, url: URL): Promise<Failure> {
  let text = '';
  for await (const chunk of response) if ((text += String(chunk)).length > 2_000) break;
  const status = response.statusCode!;
  // Slack responds with one word, and the others with a sentence in JSON.
  const [, word, sentence] =
    /^([a-z_]{1,40})$|"(?:description|message|error)": ?"([\w .,:'-]{1,100})"/.exec(text) ?? [];
  const said = word ?? sentence ?? '';
  const isQuoting = url.href
    .split(/[/?&=:@]/)
    .some((part) => part.length > 5 && said.includes(part));
  const detail =
    status < 400 ? 'redirects are not followed, so use the final URL' : isQuoting ? '' : said;
  const after = response.headers['retry-after'] ?? /"retry_after": ?([\d.]+)/.exec(text)?.[1] ?? '';
  return {
    reason: `the server responded with ${status} ${STATUS_CODES[status] ?? ''}${detail && `: ${detail}`}`,
    retryAfterMs:
      (/^[\d.]+$/.test(after) ? Number(after) * 1_000 : Date.parse(after) - Date.now()) || 0,
  };
}
