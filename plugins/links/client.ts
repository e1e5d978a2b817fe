/** Finds a host of a linked cluster, verifies its identity, and sends it signed requests. */
import { openAs } from '../../crdt/records.ts';
import { asClusterError, refuse } from '../../daemon/base/errors.ts';
import { memberOf, sessionOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { OutgoingLink } from './answers.ts';
import { signRequest, type Query } from './request.ts';
import { outgoingLinks } from './settings.ts';
import { callEndpoint, linkFailed, type Endpoint } from './transport.ts';
import { isBefore } from '../../crdt/environments.ts';
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import { callOf } from '../../daemon/commands/call.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { notFound } from '../../daemon/base/only-match.ts';
import { forbidden } from '../../daemon/operations/environments/access.ts';
import { openAuthority } from '../../daemon/trust/authority.ts';
import { pemOf } from '../../daemon/trust/certificates.ts';
import { readIssuingKey } from '../../daemon/trust/issuing-key.ts';
import { fromBase64 } from '../../daemon/trust/text-forms.ts';

const identifyMsMax = 5_000;

export type LinkTools = Pick<HostTools, 'authority' | 'stateDir' | 'audit'>;

/** Looks up an outgoing link, and checks that the caller may use it from this host. */
export function usableLink(context: OperationContext, name: string): OutgoingLink {
  const node = memberOf(context);
  const link = outgoingLinks(node).find((one) => one.name === name);
  if (link === undefined) throw notFound('link', name);
  sessionOf(context, `using link ${name}`);
  if (!context.may('operator', node.env)) throw forbidden(context, `use link ${name}`);
  if (isBefore(node.chain(), node.homeEnv, name))
    refuse(
      `${name} comes after ${node.homeEnv} in the chain`,
      `run the command on a host in ${name}`,
    );
  return link;
}

/** Returns the first of the link's addresses at which the expected cluster responds. Throws LINK_FAILED. */
export async function findEndpoint(
  context: OperationContext,
  link: OutgoingLink,
): Promise<Endpoint> {
  const self = memberOf(context).clusterId;
  const failures: string[] = [];
  for (const address of link.addresses) {
    const endpoint = { link, self, address, caPem: null };
    try {
      const signal = context.timers.timeout(identifyMsMax, context.signal);
      const answer = await callEndpoint(endpoint, callOf('link/identify', {}), { signal });
      const found = openAuthority(fromBase64(String(fieldsOf(answer)['authority'])))?.record;
      if (found?.clusterId === link.cluster)
        return { ...endpoint, caPem: pemOf(found.caCertificate) };
      failures.push(`${address} belongs to ${found ? `cluster ${found.clusterId}` : 'no cluster'}`);
    } catch (error) {
      const { code, details } = asClusterError(error);
      const isOld = code === 'LOGIN_REQUIRED';
      const problem = isOld ? 'runs a release without links' : `responded with ${code}`;
      failures.push(code === 'LINK_FAILED' ? String(details['reason']) : `${address} ${problem}`);
    }
  }
  throw linkFailed({ link, self }, failures.join('; '));
}

/**
 * Sends a signed request in the caller's name, and passes the bytes of the response to `write`. Returns the name that the
 * linked environment has in its own cluster.
 */
export async function read(
  context: OperationContext,
  tools: LinkTools,
  endpoint: Endpoint,
  query: Query,
  write?: (bytes: Uint8Array) => Promise<void> | void,
): Promise<string> {
  const { self: from, link } = endpoint;
  const { id: session, ...signer } = sessionOf(context, `using link ${link.name}`);
  const operator = signer.account ?? signer.operator;
  const authority = tools.authority();
  const { caCertificate } = openAs('authority', authority)!.record;
  const request = signRequest(
    { from, to: link.cluster, operator, session, at: context.clock.wallMs(), query },
    authority,
    readIssuingKey(tools.stateDir(), caCertificate).keyPem,
  );
  const answer = await callEndpoint(endpoint, callOf('link/read', { request }), {
    signal: context.signal,
    onData: (data) => write?.(fromBase64(String(data))),
  });
  return String(fieldsOf(answer)['env']);
}
