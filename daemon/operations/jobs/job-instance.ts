/** The container of a job as `ps` and the page show it. Most of the time it is only made ready, which is neither "done" nor "starting". Pure. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { InstanceRow } from '../services/service-answers.ts';

type Shown = Pick<InstanceRow, 'state' | 'isDue' | 'epoch'>;

/** The row, and what there is to say of it where nothing is wrong. */
export function asJobInstance<Row extends Shown>(
  row: Row,
  fact: Pick<InstanceFact, 'instance' | 'state' | 'isDue'>,
): { readonly row: Row; readonly remark: string | null } {
  if (row.state === 'running') {
    const remark = `${fact.instance} runs as it began: the change counts from the next run`;
    return { row: { ...row, isDue: false }, remark: fact.isDue === true ? remark : null };
  }
  const isHolder = row.epoch !== null;
  if (row.state !== 'done' || (isHolder && fact.state === 'exited')) return { row, remark: null };
  const remark = isHolder ? `${fact.instance} waits for its next run` : null;
  return { row: { ...row, state: 'standby' }, remark };
}
