/**
 * Parses the part of a host's published status that shows when its packet filter rules start routing a site's traffic
 * to different containers.
 */
import { fieldsOf } from './fact-fields.ts';

/**
 * Returns an opaque token for each '<service>/<port>'. A token changes whenever the host's packet filter rules start
 * routing that port to different containers.
 */
export function readLeads(value: unknown): Readonly<Record<string, string>> {
  const reported = Object.entries(fieldsOf(fieldsOf(value)['leads']));
  return Object.fromEntries(
    reported.filter((one): one is [string, string] => typeof one[1] === 'string'),
  );
}
