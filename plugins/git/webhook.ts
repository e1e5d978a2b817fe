/** Serves `POST /git/PROJECT`. A webhook only causes a poll, so its body is never parsed and a replay does no harm. */
import { createHmac, hash, timingSafeEqual } from 'node:crypto';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { Mount } from '../../daemon/api/mount.ts';

/** GitHub's own limit. */
const bodyBytesMax = 25 << 20;

export function webhookMount(
  secretOf: (project: string) => Promise<string | null>,
  onPush: (project: string) => void,
): Mount {
  return async ({ request, response }) => {
    const answer = (status: number, text: string): void =>
      void response
        .writeHead(status, { 'content-type': 'text/plain', connection: 'close', allow: 'POST' })
        .end(`${text}\n`);
    if (request.method !== 'POST') return answer(405, 'A webhook must use POST.');
    const [, project = ''] = /^\/git\/([a-z0-9-]+)\/?(\?|$)/.exec(request.url ?? '') ?? [];
    let bytes = 0;
    try {
      const secret = await secretOf(project);
      const hmac = createHmac('sha256', secret ?? '');
      for await (const chunk of request.iterator({
        destroyOnReturn: false,
      }) as AsyncIterable<Buffer>) {
        if ((bytes += chunk.length) > bodyBytesMax) return answer(413, 'The body is too large.');
        hmac.update(chunk);
      }
      const signature = hmac.digest('hex');
      const expected = {
        'x-hub-signature-256': `sha256=${signature}`,
        'x-gitea-signature': signature,
        'x-forgejo-signature': signature,
        'x-gitlab-token': secret ?? '',
      };
      const isValid = Object.entries(expected).some(([name, value]) =>
        isSame(String(request.headers[name] ?? ''), value),
      );
      if (
        'webhook-signature' in request.headers &&
        !('x-gitlab-token' in request.headers) &&
        !isValid
      )
        return answer(401, 'Enter the secret as "Secret token"; a signing token is not supported.');
      if (!secret || !isValid)
        return answer(401, 'The project or its secret is wrong; see `trellis git webhook`.');
    } catch (error) {
      return answer(503, reasonOf(error));
    }
    onPush(project);
    answer(202, 'The repository is being checked.');
  };
}

function isSame(a: string, b: string): boolean {
  return timingSafeEqual(hash('sha256', a, 'buffer'), hash('sha256', b, 'buffer'));
}
