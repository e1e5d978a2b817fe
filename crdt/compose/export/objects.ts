/** Parses the services and storage of a desired-state file and fills in defaults, as applying the file would. */
import { parseDesiredFile, withDefaults } from '../../file/desired-file.ts';
import type { Service, Storage } from '../../objects.ts';
import { withExternalSecrets } from '../secrets/uses.ts';

export interface FileObjects {
  readonly services: readonly Service[];
  readonly storage: readonly Storage[];
}

/** Returns the services and storage of a desired-state file in JSON, skipping anything invalid. */
export function objectsIn(text: string): FileObjects {
  const parsed = parseDesiredFile(withExternalSecrets(text), 'export');
  if ('errors' in parsed) return { services: [], storage: [] };
  const { services, storage = [] } = parsed.ok;
  return { services: withDefaults('service', services), storage: withDefaults('storage', storage) };
}
