/** What a single object says about its project. This file imports nothing, so that schemas and the web UI can use it. */

interface Owned {
  readonly source: string;
}

/** Whether a storage is that of a Compose project, which declares one under its own name. */
export function isProjectStorage(storage: Owned & { readonly name: string }): boolean {
  return storage.name === storage.source;
}

/** Whether a service runs with the storage of its Compose project, and is not spread across hosts. */
export function isComposeService(
  service: Owned & { readonly follows?: string | undefined },
): boolean {
  return service.follows === service.source;
}

export function inSameProject(a: Owned, b: Owned): boolean {
  return a.source === b.source;
}

/** Returns a service's name in its Compose file, such as 'db' for shop-db. */
export function serviceKey(project: string, service: string): string {
  return service.startsWith(`${project}-`) ? service.slice(project.length + 1) : service;
}
