/** The push and pull endpoints of the OCI distribution specification. */
import { stat, utimes } from 'node:fs/promises';
import { finished } from 'node:stream/promises';
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import { imageNameError } from '../../crdt/containers/image-name.ts';
import { asClusterError, ClusterError, errorTable } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { hashOf, manifestBytesMax, referencedBlobs } from '../docker/images/manifest.ts';
import {
  headersMsMax,
  manifestMediaType,
  refuse,
  sendFile,
  sendJson,
} from '../docker/images/registry.ts';
import { basicLogins } from './logins.ts';
import type { Uploads } from './uploads.ts';
import { disconnectSignal } from '../../daemon/api/stream-response.ts';
import type { Exchange, Mount } from '../../daemon/api/mount.ts';
import type { EditSession } from '../../daemon/node-api.ts';
import { callOf } from '../../daemon/commands/call.ts';

interface Call extends Exchange {
  readonly host: HostContext;
  readonly uploads: Uploads;
  readonly session: EditSession;
  readonly signal: AbortSignal;
  readonly url: URL;
  /** The image's name with the domain and without a tag. */
  readonly name: string;
  /** The tag, digest or upload ID. */
  readonly item: string;
}

const route = /^\/v2\/([^:@]+)\/(blobs\/uploads|blobs|manifests|tags)\/([^/@]*)$/;

export function registryMount(host: HostContext, uploads: Uploads): Mount {
  const logIn = basicLogins(host);
  const { node } = host.member;
  const serve: Mount = async (exchange) => {
    const { request, response } = exchange;
    const signal = disconnectSignal(response);
    const url = URL.parse(`https://${request.headers.host}${request.url}`);
    if (url === null || !apiDomains(node.committedPlan()?.inputs).includes(url.hostname))
      return refuse(response, 404, 'UNSUPPORTED', 'use the domain of a site with service: trellis');
    response.setHeader('Docker-Distribution-Api-Version', 'registry/2.0');
    response.setHeader('WWW-Authenticate', 'Basic realm="Trellis"');
    const session = await logIn(exchange);
    if (!session) return refuse(response, 401, 'UNAUTHORIZED', `run docker login ${url.host}`);
    response.removeHeader('WWW-Authenticate');
    const [, path, kind, item = ''] = route.exec(url.pathname) ?? [];
    const isRead = kind !== 'blobs/uploads' && ['GET', 'HEAD'].includes(request.method!);
    const [command, access] = isRead
      ? (['pull', 'viewer'] as const)
      : (['push', 'operator'] as const);
    exchange.bus.authorize(
      { group: 'image', command, access, isMutation: !isRead },
      { via: 'https', session },
    );
    if (url.pathname === '/v2/') return sendJson(response, 200, {});
    const name = `${url.hostname}/${path}`;
    if (path === undefined || imageNameError(name) !== null)
      return refuse(response, 404, 'NAME_UNKNOWN', 'no such path');
    const call = { ...exchange, host, uploads, session, signal, url, name, item };
    if (isRead) return await read(call, kind!);
    if (kind === 'blobs/uploads') return await upload(call);
    if (kind === 'manifests' && request.method === 'PUT') return await putManifest(call);
    refuse(response, 405, 'UNSUPPORTED', 'remove images with trellis image rm');
  };
  return (exchange) =>
    serve(exchange).catch(async (error: unknown) => {
      const { request, response } = exchange;
      const { code, message } = forDockerClient(asClusterError(error), node.env);
      if (code === 'INTERNAL') host.log.warn('registry.failed', { path: request.url, message });
      // Clients show the response only if they could send the whole request.
      await Promise.allSettled([finished(request.resume())]);
      if (response.headersSent) return void response.destroy();
      const invalid = request.url?.includes('/manifests/') ? 'MANIFEST_INVALID' : 'DIGEST_INVALID';
      // Docker hides the message of a 5xx response.
      const visible = { DISK_FULL: 413, BUSY: 429, TIMED_OUT: 429 }[code as string];
      const status = visible ?? errorTable[code].http;
      const named = { 400: invalid, 401: 'UNAUTHORIZED', 429: 'TOOMANYREQUESTS' }[status as number];
      refuse(response, status, named ?? 'DENIED', message);
    });
}

/** Replaces advice that names flags of the CLI, which `docker push` does not have. */
function forDockerClient(error: ClusterError, env: string): ClusterError {
  if (error.code === 'TOTP_REQUIRED' || error.code === 'TOTP_NOT_ENABLED')
    error.message =
      'this operator needs a second factor, which Docker cannot send; use `trellis image push`, or another operator';
  const { previous, isDirectEdit } = error.details;
  if (error.code !== 'UNTESTED_CHANGE' && isDirectEdit !== true) return error;
  const update = 'trellis service update SERVICE --image IMAGE';
  const [why, next] =
    isDirectEdit === true
      ? [
          `${env} does not allow you direct edits`,
          `run \`${update} --draft NAME\` and \`trellis promote NAME\``,
        ]
      : [
          `this image has not run in ${String(previous)}`,
          `run \`${update}\` and confirm its warnings; or deploy it in ${String(previous)} and run \`trellis promote\``,
        ];
  return new ClusterError('CONFLICT', {
    reason: `the tag was not changed, because a service in ${env} uses it and ${why}`,
    todo: `push the image under a new tag, then ${next}`,
  });
}

/** Serves only what belongs to images of this name, because the blob store also holds configuration files. */
async function read(call: Call, kind: string): Promise<void> {
  const { host, uploads, name, item, request, response, signal } = call;
  const { images } = host.member.node.envView();
  const own = [...images.values()].filter(
    ({ reference, project }) => project === undefined && reference.startsWith(`${name}:`),
  );
  if (kind === 'tags') {
    const tags = own.map(({ reference }) => reference.slice(name.length + 1)).toSorted();
    return sendJson(response, 200, { name: name.slice(name.indexOf('/') + 1), tags });
  }
  const isBlob = kind === 'blobs';
  const isProbe = isBlob && request.method === 'HEAD';
  const uploaded = isProbe && uploads.find(item);
  if (uploaded) {
    // The client will skip this layer, so garbage collection must spare it until the manifest arrives.
    await utimes(host.blobs.path(uploaded.hash)!, new Date(), new Date());
    const headers = { 'Content-Length': uploaded.sizeBytes, 'Docker-Content-Digest': item };
    return void response.writeHead(200, headers).end();
  }
  const manifests = new Set(own.map(({ manifest }) => manifest));
  const hash = hashOf(item) ?? images.get(`${name}:${item}`)?.manifest;
  const isOwn = hash && (isBlob ? referencedBlobs(host.blobs, manifests) : manifests).has(hash);
  if (!isOwn || (isProbe && !host.blobs.has(hash)))
    return refuse(response, 404, isBlob ? 'BLOB_UNKNOWN' : 'MANIFEST_UNKNOWN', `no ${item} here`);
  const path = host.blobs.fetch(hash, { signal });
  if (isProbe) uploads.remember(item, { hash, sizeBytes: (await stat(await path)).size });
  const mediaType = isBlob ? 'application/octet-stream' : manifestMediaType;
  await sendFile(path, { hash, mediaType, request, response, timers: host.timers });
}

/** Cancels slow work before containerd gives up. It repeats a request after status 429, while other clients just wait. */
async function inTime<T>(
  call: Call,
  what: string,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (!/containerd|buildkit/.test(call.request.headers['user-agent'] ?? ''))
    return await work(call.signal);
  const late = new AbortController();
  const cancel = call.host.timers.after(headersMsMax, () => late.abort());
  try {
    return await work(AbortSignal.any([call.signal, late.signal]));
  } catch (error) {
    if (!late.signal.aborted) throw error;
    throw new ClusterError('TIMED_OUT', { what, seconds: headersMsMax / 1000, todo: 'push again' });
  } finally {
    cancel();
  }
}

async function upload(call: Call): Promise<void> {
  const { uploads, request, response, url, item } = call;
  call.allowUpload();
  const begin = () => inTime(call, 'waiting for other uploads', (signal) => uploads.begin(signal));
  const one = request.method === 'POST' ? await begin() : uploads.open.get(item);
  if (one === undefined)
    return refuse(response, 404, 'BLOB_UPLOAD_UNKNOWN', 'the upload was interrupted; push again');
  const status = (code: number): void => {
    const location = url.pathname.replace(/[^/]*$/, one.id);
    const range = `0-${Math.max(0, one.sizeBytes - 1)}`;
    response.writeHead(code, { location, range, 'Docker-Upload-UUID': one.id }).end();
  };
  if (request.method === 'DELETE') one.input.destroy();
  if (!['POST', 'PATCH', 'PUT'].includes(request.method!)) return status(204);
  const start = request.headers['content-range']?.split('-')[0];
  if (start !== undefined && Number(start) !== one.sizeBytes) return status(416);
  await uploads.append(one, request);
  const digest = url.searchParams.get('digest');
  if (digest === null && request.method !== 'PUT') return status(202);
  await uploads.finish(one, digest ?? 'none');
  const location = url.pathname.replace(/uploads\/[^/]*$/, digest!);
  response.writeHead(201, { location, 'Docker-Content-Digest': digest! }).end();
}

/** A manifest without a tag is only kept for the index that follows it. */
async function putManifest(call: Call): Promise<void> {
  const { request, response, item, session, address } = call;
  if (!(Number(request.headers['content-length']) <= manifestBytesMax))
    return refuse(response, 413, 'SIZE_INVALID', 'a manifest must have a length of up to 4 MiB');
  const stored = await call.host.blobs.put(request.iterator({ destroyOnReturn: false }));
  const digest = `sha256:${stored.hash}`;
  if (item.includes(':') && item !== digest)
    return refuse(response, 400, 'DIGEST_INVALID', `the manifest has digest ${digest}`);
  call.uploads.remember(digest, stored);
  const tag = callOf('image/tag', { image: `${call.name}:${item}`, digest });
  const caller = { via: 'https', session, address } as const;
  if (item !== digest)
    await inTime(call, 'copying the image', (signal) => call.bus.run(tag, caller, { signal }));
  response.writeHead(201, { location: call.url.pathname, 'Docker-Content-Digest': digest }).end();
}
