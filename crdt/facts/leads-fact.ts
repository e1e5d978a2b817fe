/** The one reader of `leads` in topic 'names': where the rules of a host lead the visitors of sites. */
import { fieldsOf } from './fact-fields.ts';

/** By '<service>/<port>', a word that changes whenever the rules in force lead to other containers. */
export function readLeads(value: unknown): Readonly<Record<string, string>> {
  const said = Object.entries(fieldsOf(fieldsOf(value)['leads']));
  return Object.fromEntries(
    said.filter((one): one is [string, string] => typeof one[1] === 'string'),
  );
}
