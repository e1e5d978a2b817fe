/**
 * Serves the web UI. Its files need no authentication because they contain no cluster data, which the UI fetches with
 * the logged-in user's token.
 *
 * The Content Security Policy allows scripts and connections only from the same origin, so user-supplied text cannot
 * run as a script or style.
 */
import { promisify } from 'node:util';
import { brotliCompress, constants, gzip } from 'node:zlib';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { ApiContext } from './context.ts';
import { randomToken } from '../trust/text-forms.ts';
import { notFound } from '../base/only-match.ts';

export const pagePath = '/ui/';

const types: Readonly<Record<string, string>> = {
  css: 'text/css; charset=utf-8',
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  svg: 'image/svg+xml',
};
/** Maximum number of compressed files to cache, which is ample for the files of two releases. */
const packedMax = 200;
const nonceBytes = 16;
/**
 * Placeholders in index.html for the Content Security Policy nonce, and for the relative path from the current URL to
 * the UI's files.
 */
const noncePlaceholder = 'NONCE';
const basePathPlaceholder = 'HERE';

export function addWebUi(app: FastifyInstance, context: ApiContext): void {
  const packed = new Map<string, Promise<Buffer>>();
  // Redirect with a relative URL, like all URLs in the UI, because a proxy may serve it under a path prefix that this
  // host does not know.
  for (const path of ['/', '/ui']) app.get(path, async (_, reply) => reply.redirect('ui/', 302));
  app.get<{ Params: { '*': string } }>(`${pagePath}*`, async (request, reply) => {
    const name = request.params['*'];
    // The UI is a single-page app, so every path that is not a file name gets index.html.
    if (!/^[\w-]+\.\w+$/.test(name)) return sendIndex(context, request, reply);
    const body = await context.pageFile(name);
    const type = types[name.split('.').at(-1) ?? ''];
    if (body === null || type === undefined || name === 'index.html')
      throw notFound('web UI file', name, 'GET /ui/');
    // File names change with their content, so browsers can cache them indefinitely.
    reply.header('cache-control', 'public, max-age=31536000, immutable');
    reply.type(type).header('vary', 'accept-encoding');
    const accepted = String(request.headers['accept-encoding'] ?? '');
    const encoding = /\bbr\b/.test(accepted) ? 'br' : /\bgzip\b/.test(accepted) ? 'gzip' : null;
    if (encoding === null) return reply.send(Buffer.from(body));
    const key = `${encoding} ${name}`;
    const made = packed.get(key) ?? pack[encoding](body);
    if (packed.size < packedMax) packed.set(key, made);
    return reply.header('content-encoding', encoding).send(await made);
  });
}

async function sendIndex(
  context: ApiContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const body = await context.pageFile('index.html');
  if (body === null) throw notFound('page', '/ui/', 'trellis help');
  const nonce = randomToken(nonceBytes);
  reply.header('content-security-policy', policy(nonce));
  const [path = ''] = request.url.slice(pagePath.length).split('?', 1);
  const here = '../'.repeat(path.split('/').length - 1);
  const text = Buffer.from(body).toString('utf8');
  const page = text.replaceAll(noncePlaceholder, nonce).replaceAll(basePathPlaceholder, here);
  return reply
    .type(types['html'] ?? '')
    .header('vary', 'accept-encoding')
    .send(Buffer.from(page));
}

function policy(nonce: string): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
}

const pack = {
  br: (body: Uint8Array): Promise<Buffer> =>
    promisify(brotliCompress)(body, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }),
  gzip: (body: Uint8Array): Promise<Buffer> => promisify(gzip)(body, { level: 9 }),
};
