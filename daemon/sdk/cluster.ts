/** The node, its members, and the interfaces for time and logging. */
export { addressGroup } from '../base/address-group.ts';
export { envMembers, regularMembers } from '../exclusive/members.ts';
export { hostNames } from '../member/host-names.ts';
export { idleScale } from '../base/idle-scale.ts';
export { hasHeardFromOthers } from '../member/first-contact.ts';
export type { CommittedPlan, EditSession, NodeApi, PastEdit } from '../node-api.ts';
export { isoOf } from '../base/format-time.ts';
export type { Clock, Crypto, KeyPair, Log, LoggedEvent, Storage } from '../base/ports.ts';
