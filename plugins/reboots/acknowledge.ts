/** `trellis host ack`, and the part that `trellis alert ack` adds for alerts about reboots. */
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { isHeld } from '../../crdt/held-hosts.ts';
import { count } from '../../crdt/listed.ts';
import { problemId } from '../../daemon/base/problem.ts';
import { memberOf, nodeOf, sessionOf } from '../../daemon/operations/operation.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import { acknowledgeMachine } from '../clones/service.ts';
import { rebootChecks, refusedCode } from './problems.ts';
import { acknowledged } from './protocol/rules.ts';
import { ackPointer } from './schema.ts';
import { bootStatus, bootStatuses, type BootStatus } from './status.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';
import { findHost } from '../../daemon/operations/find-host.ts';
import { editAndPlan, type EditOptions } from '../../daemon/operations/planning/planning.ts';

export async function acknowledgeHost(
  context: OperationContext,
  given: EditOptions & { readonly host: string },
): Promise<EditAnswer> {
  const node = memberOf(context, given);
  const host = findHost(node, given.host);
  const status = bootStatus(node, host);
  const own = actionsFor(status);
  const puts = own.length === 0 ? [] : [ackPut(context, status)];
  const ofMachine = acknowledgeMachine(context, host);
  const options = { ...given, noPlan: !isHeld(host.meta), actions: [...ofMachine.actions, ...own] };
  const message = ofMachine.actions.join('; ') || `acknowledge host ${host.name}`;
  return await editAndPlan(context, options, { message, puts: [...ofMachine.puts, ...puts] });
}

function actionsFor({ host: { name }, reboots, withheld }: BootStatus): readonly string[] {
  const effects = {
    alarm: `accept the current boot of ${name}, and release its secrets to it`,
    disabled: `enable ${name} again, and release its secrets`,
    held: `release the secrets of ${name}`,
  };
  return [
    ...(reboots.length === 0 ? [] : [`acknowledge ${count(reboots.length, 'reboot')} of ${name}`]),
    ...(withheld === null ? [] : [effects[withheld]]),
  ];
}

function ackPut(context: OperationContext, status: BootStatus): LeafPut {
  const { host, reports, policy, currentKey } = status;
  const { operator } = sessionOf(context, 'host ack');
  const by = { atMs: Math.round(context.clock.wallMs()), operator, currentKey };
  const value = [acknowledged(reports, policy, by)];
  return { object: 'settings', pointer: ackPointer(host.id), value };
}

/** A refused boot is left out, so that `alert ack --all` never gives secrets to a machine that may be stolen. */
export function acknowledgeAlerts(
  context: OperationContext,
  ids: readonly string[],
): readonly LeafPut[] {
  const node = nodeOf(context);
  const names = rebootChecks
    .filter(({ code }) => code !== refusedCode)
    .flatMap((check) =>
      check
        .find(node, context.clock.wallMs())
        .filter(({ subject }) => ids.includes(problemId({ code: check.code, subject }))),
    )
    .flatMap(({ objects = [] }) => objects.map(({ name }) => name));
  return [...bootStatuses(node).values()]
    .filter(({ host }) => names.includes(host.name))
    .map((status) => ackPut(context, status));
}
