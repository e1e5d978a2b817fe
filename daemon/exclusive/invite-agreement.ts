/**
 * Makes the voters agree on each use of an invitation, so that a single-use invitation admits only one host even if
 * joining hosts contact different members.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { LocalMember } from '../member/local-member.ts';
import type { Clock, Log } from '../ports.ts';
import { InviteVoters } from '../trust/invite-uses.ts';
import type { LeaseApi } from './api.ts';
import type { WithLease } from './hold.ts';

export function agreeOnInvites({
  member,
  link,
  ...parts
}: {
  readonly member: LocalMember;
  readonly link: Pick<LeaseApi, 'status'>;
  readonly withLease: WithLease;
  readonly clock: Clock;
  readonly log: Log;
}): void {
  const voters = (): (NodeId | null)[] | null => {
    const status = link.status();
    if (status?.chosen == null || !status.hasQuorum) return null;
    return status.chosen.config.voters.map((host) => member.nodeOf(host));
  };
  const uses = new InviteVoters({
    ...parts,
    env: member.node.env,
    self: member.node.self.node,
    net: member.network,
    roster: member.roster,
    voters,
    keep: (record) => member.keepMember(record),
  });
  uses.serve();
  member.admission.agreeThrough(uses);
}
