/** Describes the hosts on which `lease yield` is in effect: until when, and how to end it earlier. */
import type { HostView } from '../../../crdt/model.ts';
import { leaseTopic } from '../../exclusive/facts.ts';
import type { NodeApi } from '../../node-api.ts';
import { isoTime } from '../../base/format-time.ts';
import type { HostNote } from '../../answers/host.ts';
import { isHome } from '../../member/self.ts';

/** Returns null unless the host is online and has yielded. */
export function yieldNote(node: NodeApi, host: HostView): HostNote | null {
  const untilMs = node.fact(leaseTopic, host.node)?.value.yieldsUntilWallMs;
  if (untilMs === undefined || host.liveness !== 'alive') return null;
  const env = isHome(node) ? '' : ` --env ${node.env}`;
  return {
    label: 'yielded',
    text: `${host.name} has yielded until ${isoTime(untilMs).slice(11, 19)} UTC`,
    todo: `end that with \`trellis lease yield --undo --host ${host.name}${env}\``,
  };
}

/** Like `yieldNote`, as one line. */
export function formatYield(node: NodeApi, host: HostView | undefined): string | null {
  const note = host === undefined ? null : yieldNote(node, host);
  return note === null ? null : `${note.text}; ${note.todo}`;
}
