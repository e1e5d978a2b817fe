/** Sets how large the headers of a request or response may be, and tells clients and operators when they are larger. */
import type { RejectedResponse } from '../schema/balancer-fact.ts';
import { splitWords } from './adopted.ts';
import type { Control } from './control.ts';
import { backendOf } from './labels.ts';

const headerBytesMax = 65_536;
const headersMax = 1_000;
const size = `${headerBytesMax >> 10} kB`;
const count = `${headersMax.toLocaleString('en-US')} lines`;

/**
 * Generates haproxy's global settings, except those that the administrator's own configuration has. All headers must
 * fit into one buffer, with haproxy's index of them and those that it adds. An idle connection has no buffer.
 */
export function headerLimitLines(adopted: string | null): readonly string[] {
  const own = new Set(adopted?.split('\n').map((line) => splitWords(line)[0]));
  return Object.entries({
    'tune.bufsize': headerBytesMax + 8_192,
    'tune.http.maxhdr': headersMax + 24,
  }).flatMap(([name, value]) => (own.has(name) ? [] : `${name} ${value}`));
}

/** Replaces haproxy's own page, which names no cause. */
export const badGatewayLine = String.raw`http-error status 502 content-type text/plain hdr cache-control no-cache string "Bad gateway: the service closed the connection, or its response is invalid or has headers that exceed ${size} or ${count}.\n"`;

/** haproxy's answer to a request that overflows its buffer cannot be changed, so growing cookies are refused earlier. */
export const largeRequestRule = String.raw`http-request return status 431 content-type text/plain string "The headers of this request exceed ${size}. Delete the cookies of this site.\n" if { req.hdrs,length gt ${headerBytesMax} }`;

/** Returns why haproxy last rejected an HTTP/1 response of a site's service, or null if it has not since its reload. */
export async function readRejectedResponse(
  control: Control,
  site: string,
): Promise<RejectedResponse | null> {
  // The output ends with the response itself, whose cookies must not be shown.
  const text = await control.ask(`show errors ${backendOf(site)} response`);
  const [, day, time] = /^\[([\w/]+):([\d:.]+)\]/m.exec(text) ?? [];
  if (day === undefined) return null;
  const [, position] = /\bposition (\d+)$/m.exec(text) ?? [];
  const reason =
    Number(position) >= headerBytesMax
      ? `its headers exceed ${size}; make the service send fewer or smaller cookies and headers`
      : `it is not valid HTTP, or its headers exceed ${count}; check the site's protocol and the service`;
  return { atMs: Date.parse(`${day} ${time}`), reason };
}
