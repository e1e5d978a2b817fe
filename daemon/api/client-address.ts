import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import type { ApiContext } from './context.ts';

type Request = Pick<IncomingMessage, 'socket' | 'headers'>;

/** Returns the address for rate limits and the audit log. While a site publishes the API, members may report it. */
export function clientAddress(context: ApiContext, request: Request): string {
  const direct = request.socket.remoteAddress ?? 'socket';
  const reported = String(request.headers['x-forwarded-for']);
  const node = isIP(reported) === 0 ? null : context.node();
  if (node === null || apiDomains(node.committedPlan()?.inputs).length === 0) return direct;
  const sender = node.hosts().find(({ address }) => address === direct.replace(/^::ffff:/, ''));
  return sender === undefined || sender.liveness === 'left' ? direct : reported;
}
