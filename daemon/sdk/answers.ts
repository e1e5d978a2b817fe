/** Types that the answers of several commands share. */
export type { HostPair, NetworkAnswer } from '../map/connections.ts';
export type { ApplyAnswer } from '../operations/desired/desired-answers.ts';
export type { EditAnswer, PlanAnswer } from '../operations/edit-answers.ts';
export type { HostNote } from '../operations/hosts/host-answers.ts';
export type { UsageHistory, UsageName } from '../operations/hosts/load-answers.ts';
export type { ImageRow } from '../operations/images/image-answers.ts';
export type { LoginAnswer } from '../operations/operators/operator-answers.ts';
export type { NameRow } from '../operations/services/service-answers.ts';
export type { UnheardHost } from '../operations/unreachable-host.ts';
