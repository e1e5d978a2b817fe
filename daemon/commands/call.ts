/** A call of an operation, typed by the command definitions. `npm run generate` updates the types of the parameters. */
import type { Operations } from '../answers/api-types.ts';

/** The answer of each operation, by its name. `cli/table.ts` fills it in. */
export interface Answers {}

export type CallName = keyof Answers;
export type AnswerTo<Name extends CallName> = Answers[Name];

/** OpenAPI does not describe the socket-only operations, so only the daemon checks their parameters. */
export type CallParams<Name extends CallName> = Name extends keyof Operations
  ? Operations[Name]['params']
  : Readonly<Record<string, unknown>>;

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
