/** Formats fields and collects answers, in the same way for the daemon, the CLI and the web UI. */
import type { FieldRow, PromoteAnswer, Question } from './answers.ts';

type Params = Readonly<Record<string, unknown>>;

export function formatValue(value: FieldRow['to']): string {
  if (value === null) return '(not set)';
  return typeof value === 'string' && /^\S(.*\S)?$/.test(value) ? value : JSON.stringify(value);
}

export function formatField({ path, from, to }: FieldRow): string {
  const isObject = path.split('/').length === 2 && (from === true || to === true);
  if (isObject) return `${to === null ? '- remove' : '+ create'} ${path}`;
  if (from === null) return `+ ${path}: ${formatValue(to)}`;
  return `~ ${path}: ${formatValue(from)} -> ${formatValue(to)}`;
}

export function formatValueState(row: PromoteAnswer['values'][number]): string {
  const { name, state, default: value } = row;
  return `${name}: ${state === 'set' ? 'has a value' : state}${value === undefined ? '' : ` ${formatValue(value)}`}`;
}

/** Returns the possible answers to a question, or none if the answer is free text. */
export function choicesFor({ kind }: Question): readonly ('take' | 'keep' | 'stay')[] {
  if (kind === 'conflict') return ['take', 'keep', 'stay'];
  return kind === 'absent' ? ['keep', 'stay'] : [];
}

export function withAnswer(params: Params, question: Question, answer: string): Params {
  const { kind, subject } = question;
  if (choicesFor(question).length > 0)
    return { ...params, [answer]: [...((params[answer] ?? []) as readonly string[]), subject] };
  const name = kind === 'site' ? 'site' : 'set';
  return { ...params, [name]: { ...(params[name] as object), [subject]: answer } };
}
