/** The node, its members, and the interfaces for time and logging. */
export { addressGroup } from '../address-group.ts';
export { envMembers, regularMembers } from '../exclusive/members.ts';
export { hostNames } from '../host-names.ts';
export { idleScale } from '../idle-scale.ts';
export { hasHeardFromOthers } from '../member/first-contact.ts';
export type { CommittedPlan, EditSession, NodeApi, PastEdit } from '../node-api.ts';
export { isoOf } from '../operations/format-time.ts';
export type { Clock, Crypto, KeyPair, Log, LoggedEvent, Storage } from '../ports.ts';
