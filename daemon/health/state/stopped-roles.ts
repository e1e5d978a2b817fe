/** A stopped role is removed from its host, and the host's metadata records that it can be started again. */
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { HostNote } from '../../answers/host.ts';

const key = 'trellis/stopped';

export function stoppedRoles({ meta, roles }: HostView): readonly string[] {
  return (meta[key] ?? '').split(',').filter((role) => role !== '' && !roles.includes(role));
}

export function stoppedPuts(
  host: HostView,
  roles: readonly string[],
  isStopped: boolean,
): LeafPut[] {
  const others = stoppedRoles(host).filter((role) => !roles.includes(role));
  const value = [...others, ...(isStopped ? roles : [])].toSorted().join();
  const pointer = pointerOf('hosts', host.id, 'meta', key);
  return value === (host.meta[key] ?? '') ? [] : [{ object: 'settings', pointer, value }];
}

export function stoppedNotes(host: HostView): readonly HostNote[] {
  return stoppedRoles(host).map((role) => ({
    label: `${role} stopped`,
    text: `an operator stopped the role ${role} on ${host.name}`,
    todo: `run \`trellis role start ${role} --host ${host.name}\``,
  }));
}
