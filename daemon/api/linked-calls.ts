/** Redirects the calls of a command whose `--env` names a link to another cluster. */
import type { IncomingMessage } from 'node:http';
import { linkNames } from '../../crdt/environments.ts';
import type { ApiContext } from './context.ts';
import { type Call, callOf } from '../operations/call.ts';
import { refuse } from '../errors.ts';

/**
 * Returns the call to run for a request. The link is named in a header, because a command may make several calls, and
 * not all of them have an `env` parameter.
 */
export function routeCall(context: ApiContext, { headers }: IncomingMessage, call: Call): Call {
  const link = headers['trellis-env'];
  const node = context.node();
  if (typeof link !== 'string' || node === null || node.environments().includes(link)) return call;
  if (!linkNames(node.reader('cluster')).includes(link)) return call;
  if (context.bus.find(call.group, call.command)?.isSocketOnly === true)
    refuse('this command cannot run through a link', `run it on a host in ${link}`);
  const isDuplex = headers.upgrade !== undefined;
  return callOf('link/forward', { ...call, link, isDuplex });
}
