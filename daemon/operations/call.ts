/** A call of an operation, typed by the command definitions. `npm run generate` updates the types of the parameters. */
import type { Operations } from '../ui/client/api-types.ts';

/** The answer of each operation, by its name. `cli/table.ts` fills it in. */
export interface Answers {}

export type CallName = keyof Operations;
export type CallParams<Name extends CallName> = Operations[Name]['params'];
export type AnswerTo<Name extends CallName> = Name extends keyof Answers
  ? Answers[Name]
  : Operations[Name]['answer'];

/** A call as it is received, before validation. */
export interface Call {
  readonly group: string;
  readonly command: string;
  readonly params: unknown;
}

declare const answerType: unique symbol;

export interface TypedCall<Answer = unknown> extends Call {
  readonly [answerType]: Answer;
}

export function callOf<Name extends CallName>(
  name: Name,
  params: CallParams<Name>,
): TypedCall<AnswerTo<Name>> {
  const [group, command] = name.split('/');
  return { group, command, params } as TypedCall<AnswerTo<Name>>;
}
