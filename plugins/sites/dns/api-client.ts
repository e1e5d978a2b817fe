/** Sends requests to a DNS provider's HTTP API. */
import { reasonOf } from '../../../daemon/base/errors.ts';
import { RateLimitError, UnreachableError, type Attempt } from './zone.ts';

/** Returns the parsed response, or null if it is empty or a GET request finds nothing. */
export type Call = (method: string, path: string, body?: object) => Promise<unknown>;

export function apiClient(url: string, token: string, { signal, assertHeld }: Attempt): Call {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  return async (method, path, body) => {
    assertHeld?.();
    const request = { method, headers, signal, ...(body && { body: JSON.stringify(body) }) };
    const response = await fetch(url + path, { ...request, redirect: 'error' }).catch((error) => {
      const reason = reasonOf((error as Error).cause ?? error);
      throw new UnreachableError(`${url} is unreachable: ${reason}`);
    });
    const [text, { ok, status }] = [await response.text(), response];
    if (ok) return JSON.parse(text || 'null') as unknown;
    if (method === 'GET' && status === 404) return null;
    const message = `${messageIn(text)} (HTTP ${status})`;
    if (status === 429 || response.headers.has('retry-after'))
      throw new RateLimitError(message, retryAfterMs(response.headers));
    // Cloudflare reports a malformed token with status 400 and code 6003.
    const isDenied = status === 401 || status === 403 || /"code":\s*6003\b/.test(text);
    const cause = isDenied ? 'the token is invalid or may not edit DNS records: ' : '';
    throw new Error(cause + message);
  };
}

/** Retry-After is a number of seconds, or a time on the server's clock. */
function retryAfterMs(headers: Headers): number {
  const text = headers.get('retry-after') ?? '';
  if (/^\d+$/.test(text)) return Number(text) * 1_000;
  return Date.parse(text) - Date.parse(headers.get('date') ?? '') || 0;
}

export function messageIn(json: string): string {
  return /"message":\s*"((?:[^"\\]|\\.)*)"/.exec(json)?.[1] ?? 'the request failed';
}
