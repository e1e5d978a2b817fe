/** Fills in the answers from OpenAPI, because `cli/table.ts` imports code that does not compile with the DOM's types. */
import type { Operations } from '../answers/api-types.ts';

type PublicAnswers = { [Name in keyof Operations]: Operations[Name]['answer'] };

declare module '../commands/call.ts' {
  interface Answers extends PublicAnswers {}
}
