/** Parses `leads` in the 'names' status fact, which tracks where a host's packet filter rules route site traffic. */
import { fieldsOf } from './fact-fields.ts';

/** Returns a token for each '<service>/<port>' that changes whenever the active rules route to different containers. */
export function readLeads(value: unknown): Readonly<Record<string, string>> {
  const reported = Object.entries(fieldsOf(fieldsOf(value)['leads']));
  return Object.fromEntries(
    reported.filter((one): one is [string, string] => typeof one[1] === 'string'),
  );
}
