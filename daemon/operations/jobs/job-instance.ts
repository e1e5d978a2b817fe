/**
 * Adjusts how a job's container is shown in `ps` and the web UI. Between runs it is created but not started, which is
 * shown as standby.
 */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { InstanceRow } from '../services/service-answers.ts';

type Shown = Pick<InstanceRow, 'state' | 'isDue' | 'epoch'>;

/** Returns the adjusted row, with an optional remark for a job that has no problem. */
export function asJobInstance<Row extends Shown>(
  row: Row,
  fact: Pick<InstanceFact, 'instance' | 'state' | 'isDue'>,
): { readonly row: Row; readonly remark: string | null } {
  if (row.state === 'running') {
    const remark = `${fact.instance} is still running the previous version; the change applies from the next run`;
    return { row: { ...row, isDue: false }, remark: fact.isDue === true ? remark : null };
  }
  const isHolder = row.epoch !== null;
  if (row.state !== 'done' || (isHolder && fact.state === 'exited')) return { row, remark: null };
  const remark = isHolder ? `${fact.instance} is waiting for its next run` : null;
  return { row: { ...row, state: 'standby' }, remark };
}
