/** What a single object says about its project. This file imports nothing, so that schemas and the web UI can use it. */

/** Whether a storage is that of a Compose project, which declares one under its own name. */
export function isProjectStorage(storage: {
  readonly name: string;
  readonly source: string;
}): boolean {
  return storage.name === storage.source;
}
