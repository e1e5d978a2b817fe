/** The part of the protection verdict that depends on the copies of a service's volume. */
import type { PlanInputs } from '../../crdt/plan.ts';
import type { IscsiVolumeRow } from './answers.ts';
import { blockFactOf } from './records.ts';
import { lacksCopy, volumeRows } from './status.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { ProtectionReason } from '../../daemon/answers/protection.ts';

type Reason = Omit<ProtectionReason, 'subject'>;

export function volumeProtection(
  node: NodeApi,
  { services }: PlanInputs,
): readonly (Reason & { readonly service: string })[] {
  return volumeRows(node).flatMap((row) => {
    const reason = reasonOf(node, row);
    if (reason === null) return [];
    const users = services.filter(({ follows }) => follows === row.name);
    return users.map(({ name }) => ({ ...reason, service: name }));
  });
}

function reasonOf(node: NodeApi, row: IscsiVolumeRow): Reason | null {
  const { name, state } = row;
  const known = { code: 'no-standby', kind: 'known' } as const;
  if (state === 'rebuilding') {
    const text = `cannot fail over while a copy of volume ${name} is being rebuilt`;
    return { ...known, text, remedy: 'follow the progress with `trellis pool ls`' };
  }
  if (lacksCopy(row, node)) {
    const text = `cannot fail over because volume ${name} is missing a copy`;
    const remedy = `bring its pool back, or run \`trellis storage repair ${name}\``;
    return { ...known, text, remedy };
  }
  if (state !== 'detached') return null;
  // A successor uses a single copy only if the holder's daemon has just confirmed it.
  const silent = envMembers(node).find(
    (host) =>
      host.liveness === 'dead' && blockFactOf(node, host).volumes.some((one) => one.name === name),
  );
  if (silent === undefined) return null;
  const text = `cannot fail over because the daemon on ${silent.name} no longer confirms the copies of volume ${name}`;
  return { ...known, text, remedy: `bring ${silent.name} back online` };
}
