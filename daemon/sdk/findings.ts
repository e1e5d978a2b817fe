/** The current problems of the whole environment. Not available to `hooks.ts`, whose checks produce them. */
export { ranks } from '../health/findings/draft.ts';
export { sentenceOf, type Finding } from '../answers/finding.ts';
export { findingsIn } from '../health/findings/findings.ts';
export { isInformational } from '../answers/finding-kinds.ts';
export { protectionOf } from '../health/protection/protection.ts';
export { formatReason, protectionStates } from '../answers/protection.ts';
export { situationOf, type Situation } from '../health/situation.ts';
