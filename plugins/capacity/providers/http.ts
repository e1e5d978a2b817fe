/** Calls a cloud's JSON API. */
import type { z } from 'zod';
import { callMsMax, parseResponse, RejectedRequest } from './provider.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { Timers } from '../../timers.ts';

const pagesMax = 100;

export function cloudApi(base: string, token: string, timers: Timers) {
  return { get, list, send };

  async function get<T>(path: string, schema: z.ZodType<T>): Promise<T> {
    return parseResponse(schema, await send('GET', path));
  }

  /** Reads all pages of a list. `path` must have a query. */
  async function list<T>(
    path: string,
    schema: z.ZodType<{ items: T[]; hasMore: boolean }>,
  ): Promise<T[]> {
    const all: T[] = [];
    for (let page = 1; page <= pagesMax; page++) {
      const { items, hasMore } = await get(`${path}&page=${page}`, schema);
      all.push(...items);
      if (!hasMore) return all;
    }
    throw new Error(`its list has more than ${pagesMax} pages`);
  }

  async function send(method: string, path: string, body?: object): Promise<string> {
    if (!/^[!-~]+$/.test(token))
      throw new RejectedRequest('its secret must contain only the API token');
    const response = await fetch(base + path, {
      method,
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      ...(body && { body: JSON.stringify(body) }),
      redirect: 'error',
      signal: timers.timeout(callMsMax),
    }).catch((error: Error) => {
      throw new Error(`${base} is unreachable: ${reasonOf(error.cause ?? error)}`);
    });
    const [text, { ok, status }] = [await response.text(), response];
    if (ok || (method === 'DELETE' && status === 404)) return text;
    const [, message = response.statusText] = /"message":\s*"((?:[^"\\]|\\.)*)"/.exec(text) ?? [];
    throw new (status < 500 && status !== 408 ? RejectedRequest : Error)(
      `${message} (HTTP ${status})`,
    );
  }
}
