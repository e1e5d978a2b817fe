/** Formats the output of `trellis plan advise`. */
import { listed } from '../../crdt/listed.ts';
import type { AdviceAnswer } from '../operations/planning/advice-answers.ts';
import type { Views } from './view.ts';

export const adviceViews: Views = {
  planAdvice: ({ recommendations, unplaceable }: AdviceAnswer) =>
    recommendations.length === 0
      ? `nothing to recommend: ${whyNothing(unplaceable)}`
      : recommendations.map(({ text, command }) => `${text}\n  ${command}`).join('\n'),
};

function whyNothing(unplaceable: readonly string[] = []): string {
  return unplaceable.length === 0
    ? 'everything has a place, and without any one host room or failover would be lacking'
    : `no move, role or host was found that gives ${listed(unplaceable)} a place; \`trellis plan\` has the reasons`;
}
