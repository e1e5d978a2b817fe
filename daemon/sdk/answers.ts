/** Types that the answers of several commands share. */
export type { HostPair, NetworkAnswer } from '../map/connections.ts';
export type { ApplyAnswer } from '../answers/desired.ts';
export type { EditAnswer, PlanAnswer } from '../answers/edit.ts';
export type { HostNote } from '../answers/host.ts';
export type { UsageHistory, UsageName } from '../answers/load.ts';
export type { ImageRow } from '../answers/image.ts';
export type { LoginAnswer } from '../answers/operator.ts';
export type { NameRow } from '../answers/service.ts';
export type { UnheardHost } from '../answers/unheard-host.ts';
