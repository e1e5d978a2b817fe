/** Runs commands in a linked cluster, under a login that an operator of that cluster has made through this host. */
import { createReadStream } from 'node:fs';
import { z } from 'zod';
import { asClusterError, ClusterError, refuse } from '../../daemon/base/errors.ts';
import { sessionOf, nodeOf } from '../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import { findEndpoint, read, usableLink, type LinkTools } from './client.ts';
import commands from './commands.ts';
import { callEndpoint, type Endpoint } from './transport.ts';
import type { Hash } from '../../crdt/ids.ts';
import { publishedBlobs } from '../promotion/service.ts';
import type { ClientLine } from '../../daemon/answers/wire.ts';
import { referencedBlobs } from '../docker/images/manifest.ts';
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { handle } from '../../daemon/operations/handle.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { ensureBlob } from '../../daemon/member/blob-replicas.ts';
import { base64 } from '../../daemon/trust/text-forms.ts';

const loginsMax = 100;
const loginCalls: ReadonlySet<string> = new Set(['operator/login', 'operator/enter']);
const localActions: Readonly<Record<string, string>> = {
  'cluster/leave': 'leave a cluster',
  // The CLI starts a local program with these responses, which another cluster must not control.
  'account/target': 'open an SSH connection',
  'image/find': 'build images',
};

const word = z.string().regex(/^[\w-]{1,63}$/);

export function forwardOperation(tools: LinkTools): Operation {
  /** By local session and link. A token is valid only on the host that issued it. */
  const logins = new Map<string, { readonly endpoint: Endpoint; readonly token: string }>();
  return handle(commands['link forward'], {
    params: {
      link: word,
      group: word,
      command: word,
      params: z.record(z.string(), z.unknown()),
      isDuplex: z.boolean(),
    },
    run: async (context, { link: name, group, command, params, isDuplex }) => {
      const { signal, io } = context;
      const link = usableLink(context, name);
      const action = localActions[`${group}/${command}`];
      if (action !== undefined)
        refuse(`cannot ${action} through a link`, `run the command on a host in ${name}`);
      const key = JSON.stringify([sessionOf(context, `using link ${name}`).id, link]);
      const isLogin = loginCalls.has(`${group}/${command}`);
      const login = isLogin ? undefined : logins.get(key);
      const endpoint = login?.endpoint ?? (await findEndpoint(context, link));
      // A passphrase or command is sent only to a cluster that still allows the link.
      const env = await read(context, tools, endpoint, { kind: 'access' });
      const rethrow = (error: unknown): never => {
        if (asClusterError(error).code !== 'LOGIN_REQUIRED') throw error;
        throw new ClusterError('LINK_LOGIN_REQUIRED', { link: name });
      };
      if (group === 'cluster' && command === 'promote')
        for (const root of blobsToSend(nodeOf(context), name, params))
          await uploadBlob(context, endpoint, login?.token, root as Hash).catch(rethrow);
      const call = { group, command, params: params['env'] === name ? { ...params, env } : params };
      const answer = await callEndpoint(endpoint, call, {
        signal,
        token: login?.token,
        progress: (...line) => context.progress(...line),
        onData: (data) => io?.send(data),
        duplex: isDuplex ? io : null,
      }).catch(rethrow);
      if (!isLogin) return answer;
      const { token, ...rest } = { ...(answer as { token?: unknown }) };
      logins.set(key, { endpoint, token: String(token) });
      for (const oldest of [...logins.keys()].slice(0, -loginsMax)) logins.delete(oldest);
      return rest;
    },
  });
}

/** Returns the images and files that this environment has published and that the promoted change file names. */
function blobsToSend(
  node: NodeApi,
  link: string,
  { from, text }: Readonly<Record<string, unknown>>,
): readonly string[] {
  if (from === node.env)
    refuse(
      `${link} is a separate cluster, and cannot read from ${node.env}`,
      `publish the change, and run \`trellis change show NAME --format yaml | trellis promote -f - --env ${link} --yes\``,
    );
  return typeof text === 'string'
    ? [...publishedBlobs(node)].filter((hash) => text.includes(hash))
    : [];
}

/** Sends an image or file of a change to a linked cluster, which may not download anything from this one. */
async function uploadBlob(
  context: OperationContext,
  endpoint: Endpoint,
  token: string | undefined,
  root: Hash,
): Promise<void> {
  const { blobs, signal } = context;
  const store = (hash: Hash, input?: AsyncIterable<ClientLine>): Promise<unknown> => {
    const call = callOf('image/store', { hash, hasContent: input !== undefined });
    return callEndpoint(endpoint, call, { signal, token, duplex: input ? { input } : null });
  };
  await ensureBlob(blobs, root, signal);
  for (const hash of referencedBlobs(blobs, [root])) {
    if (fieldsOf(await store(hash))['isStored'] === true) continue;
    context.progress(`uploading ${hash.slice(0, 12)} to ${endpoint.link.name}`);
    await store(hash, linesOf(await blobs.fetch(hash, { signal })));
  }
}

async function* linesOf(path: string): AsyncGenerator<ClientLine> {
  for await (const chunk of createReadStream(path))
    yield { type: 'input', bytes: base64(chunk as Buffer) };
  yield { type: 'end' };
}
