/** The result of one `doctor` check, without the check's name. */
import type { CheckRow } from '../answers/doctor.ts';
import type { Problem } from '../base/problem.ts';

export type CheckResult = Pick<CheckRow, 'result' | 'detail' | 'todo'>;

export type NamedCheck = readonly [name: string, run: () => Promise<CheckResult> | CheckResult];

export function good(detail: string): CheckResult {
  return { result: 'ok', detail, todo: '' };
}

export function warn(detail: string, todo: string): CheckResult {
  return { result: 'warn', detail, todo };
}

export function bad(detail: string, todo: string): CheckResult {
  return { result: 'fail', detail, todo };
}

/** Combines problems into one result, which is a failure unless all of them are only warnings. */
export function resultOf(
  problems: readonly (Pick<Problem, 'text' | 'todo'> & Partial<Problem>)[],
  otherwise = 'no problems found',
): CheckResult {
  if (problems.length === 0) return good(otherwise);
  const grade = problems.every(({ severity }) => severity === 'warn') ? warn : bad;
  const todos = new Set(problems.map(({ todo }) => todo));
  return grade(problems.map(({ text }) => text).join('; '), [...todos].join('; '));
}
