import { withMore } from '../../crdt/listed.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import type { Question } from './answers.ts';

const namedMax = 100;

export function refusal(env: string, questions: readonly Question[]): ClusterError {
  const lines = withMore(
    questions.map(({ text, todo }) => `${text}; ${todo}`),
    namedMax,
  );
  const reasons = lines.map((line) => `\n  ${line}`).join('');
  return new ClusterError('PROMOTION_REFUSED', { env, reasons, questions });
}
