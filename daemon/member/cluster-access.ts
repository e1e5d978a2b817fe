/**
 * Builds the interface through which the `cluster` and `operator` commands access this host's membership, logins and
 * peers.
 */
import type { ClusterAccess } from '../operations/cluster/lifecycle.ts';
import { localAddresses, reachableAt } from '../net/local-addresses.ts';
import { addressPort } from '../net/format-address.ts';
import type { LocalMember } from './local-member.ts';

/** The address and port of this host's HTTPS API. The port is 0 while the API is not listening. */
export interface ApiEndpoint {
  readonly address: string;
  port(): number;
}

export function clusterAccess(member: LocalMember, api: ApiEndpoint): ClusterAccess {
  const { node, roster, logins, sessions, caPem, certificate, ownFact, addresses } = member;
  return {
    node,
    roster,
    sessions,
    caPem,
    mayWrite: (session, doc) => node.mayWrite(session, doc),
    apiPeers: () => {
      const isLive = (liveness: string): boolean => liveness === 'alive' || liveness === 'suspect';
      const others = node.members().filter(({ isSelf, liveness }) => !isSelf && isLive(liveness));
      const own = addressPort(ownFact.advertise(), api.port());
      return [own, ...others.flatMap((other) => addresses.apiOf(other.node) ?? [])];
    },
    dialAt: (peer, address) => {
      addresses.give(peer, address);
      member.network.rosterChanged();
    },
    login: (request) => logins.login(request),
    keep: (record) => member.keep(record),
    begin: (login, isKept) => logins.begin(login, isKept),
    openBrowserSession: (loginKey) => logins.openBrowserSession(loginKey),
    webPage: () => {
      const all = [ownFact.advertise(), ...localAddresses().map(({ address }) => address)];
      return {
        addresses: reachableAt(api.address, all).map((one) => addressPort(one, api.port())),
        fingerprint: certificate.fingerprint(),
      };
    },
    enter: (request) => logins.enter(request),
    logout: (operator) => Promise.resolve(logins.logout(operator)),
  };
}
