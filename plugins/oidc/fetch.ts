/** Sends requests to the issuer. Unlike the built-in `fetch`, it trusts the system's CAs and limits the response. */
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { getCACertificates } from 'node:tls';
import type { CustomFetch } from 'openid-client';

const responseBytesMax = 1 << 20;

export function issuerFetch(ca: string | null, caller: AbortSignal): CustomFetch {
  return async (url, { method, headers, body, signal }) => {
    const options = {
      method,
      headers,
      signal: AbortSignal.any([caller, ...(signal ? [signal] : [])]),
      agent: false,
      ca: [...new Set([...getCACertificates(), ...getCACertificates('system'), ca ?? []].flat())],
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (url.startsWith('https:') ? httpsRequest : httpRequest)(url, options, resolve)
        .on('error', reject)
        .end(body instanceof URLSearchParams ? body.toString() : undefined);
    });
    const chunks: Buffer[] = [];
    let sizeBytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      if ((sizeBytes += chunk.length) > responseBytesMax)
        throw new Error("the issuer's response is larger than 1 MiB");
      chunks.push(chunk);
    }
    return new Response(sizeBytes === 0 ? null : Buffer.concat(chunks), {
      status: response.statusCode!,
      headers: Object.entries(response.headers).map(([name, value]) => [name, String(value)]),
    });
  };
}
