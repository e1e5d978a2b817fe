/** Parses the services and storage of a desired-state file and fills in defaults, as applying the file would. */
import { parseDesiredFile } from '../../file/desired-file.ts';
import type { ObjectId } from '../../ids.ts';
import { isProblem, objectFromLeaves, objectToLeaves } from '../../kinds/object.ts';
import type { Service, Storage } from '../../objects.ts';

export interface FileObjects {
  readonly services: readonly Service[];
  readonly storage: readonly Storage[];
}

const placeholderId = '' as ObjectId;

/** Returns the services and storage in a desired-state file, skipping anything invalid. */
export function objectsIn(text: string): FileObjects {
  const parsed = parseDesiredFile(text, 'export');
  if ('errors' in parsed) return { services: [], storage: [] };
  const { services, storage = [] } = parsed.ok;
  return {
    services: services.flatMap((spec) => {
      const service = objectFromLeaves('service', placeholderId, objectToLeaves('service', spec));
      return isProblem(service) ? [] : [service];
    }),
    storage: storage.flatMap((spec) => {
      const one = objectFromLeaves('storage', placeholderId, objectToLeaves('storage', spec));
      return isProblem(one) ? [] : [one];
    }),
  };
}
