/** Formats the output of `doctor`: each problem with its remedy, and one line for the checks that passed. */
import { count } from '../../../crdt/listed.ts';
import type { DoctorAnswer } from '../../health/doctor/doctor-answers.ts';
import { state } from '../layout.ts';
import type { ViewContext } from '../view.ts';

/** Everyday names for the checks that are named after the parts of the lease protocol. */
const labels: ReadonlyMap<string, string> = new Map([
  ['guard', 'failover'],
  ['gate', 'fencing'],
  ['traffic gate', 'traffic fencing'],
  ['voters', 'quorum'],
]);

export function doctorReport(
  { host, checks }: DoctorAnswer,
  { style, params }: ViewContext,
): string {
  const isVerbose = params['verbose'] === true;
  const problems = checks.filter(({ result }) => result !== 'ok');
  const lines = (isVerbose ? checks : problems).flatMap(({ name, result, detail, todo }) => {
    const label = isVerbose ? name : (labels.get(name) ?? name);
    const line = `${state(result, style)}${' '.repeat(6 - result.length)}${style.bold(label)}  ${detail}`;
    return todo === '' ? line : [line, `      ${todo}`];
  });
  const passed = problems.length === 0 ? 'all' : `${checks.length - problems.length} of`;
  return [...lines, `${passed} ${count(checks.length, 'check')} passed on ${host}`].join('\n');
}
