/** Errors and small helpers, for every part of a plugin. */

/** An expected error, with a stable code from `base/errors.ts`. */
export { ClusterError } from '../base/errors.ts';
/** Converts any thrown value. An unexpected one gets the code INTERNAL. */
export { asClusterError } from '../base/errors.ts';
/** Creates the error for a malformed request. */
export { invalid } from '../base/errors.ts';
/** Creates the error for a request that conflicts with the state of the cluster. */
export { refuse } from '../base/errors.ts';
/** Creates the error for an object that does not exist. */
export { notFound } from '../base/only-match.ts';
/** Returns the message of any thrown value. */
export { reasonOf } from '../base/errors.ts';
/** Omits the fields that are undefined. */
export { definedFields } from '../base/defined.ts';
/** Formats a size, such as '42 MB'. */
export { formatBytes } from '../base/sizes.ts';
/** Formats a time in milliseconds as ISO 8601. */
export { isoTime } from '../base/format-time.ts';
/** Returns the offset of a time zone at a given time. */
export { zoneOffset } from '../base/time-zones.ts';
/** The factor by which a large cluster slows periodic work that involves every peer. */
export { idleScale } from '../base/idle-scale.ts';
/** A problem as `trellis findings` lists it. */
export type { Finding } from '../answers/finding.ts';
/** Joins the subject and the text of a finding. */
export { sentenceOf } from '../answers/finding.ts';
/** The answer of every command that changes the configuration. */
export type { EditAnswer } from '../answers/edit.ts';
/** The answer of `apply`. */
export type { ApplyAnswer } from '../answers/desired.ts';
