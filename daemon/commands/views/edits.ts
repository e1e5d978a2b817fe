/** Formats the response of commands that change the configuration. */
import type { EditAnswer } from '../../answers/edit.ts';
import { editedText } from './parts.ts';
import type { ViewContext } from '../terminal.ts';

export function editView(data: EditAnswer, { style }: ViewContext): string {
  return editedText(data, style);
}

export function dryRun(
  { plan = [], warnings = [] }: Pick<EditAnswer, 'plan' | 'warnings'>,
  { style }: ViewContext,
): string {
  return [
    ...(plan.length === 0 ? ['nothing to do'] : plan.filter((line) => !warnings.includes(line))),
    ...warnings.map((text) => style.warn(`warning: ${text}`)),
    'dry run: nothing was changed',
  ].join('\n');
}
