import type { FollowedEvent } from '../answers/overview.ts';
import type { CallLine } from '../answers/wire.ts';
import type { IntroduceAnswer } from '../trust/introduce.ts';

/** Response types of the API routes that are not operations, for the OpenAPI document. */
export interface RouteAnswers {
  'GET /api/v1/events': FollowedEvent;
  /** The first line of the response. */
  'POST /api/v1/calls': CallLine;
  'POST /api/v1/join/introduce': IntroduceAnswer;
}
