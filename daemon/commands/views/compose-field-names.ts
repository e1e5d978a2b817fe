/** Names the stored fields of a service for the author of a Compose file. It has no imports, because clients load it. */

const composeNames: ReadonlyMap<string, string> = new Map([
  ['carries', 'mounted file'],
  ['count/perRole', 'deploy.replicas'],
  ['follows', 'on the host of project'],
  ['imageVolumes', 'volumes of the image replicated'],
  ['keeps', 'writable file'],
  ['waitFor', 'depends_on'],
  ['restartWith', 'depends_on/restart'],
]);

/** Converts the path of a changed field: 'services/shop-web/waitFor/shop-db' gets 'depends_on' in place of 'waitFor'. */
export function composeFieldPath(path: string): string {
  const field = /(?<=^services\/[^/]+\/)(count\/perRole|\w+)/;
  return path.replace(field, (name) => composeNames.get(name) ?? name);
}

/** True for a field that a Compose file does not set, and that changes with the number of replicas. */
export function isDerivedField(pointer: string): boolean {
  return /^\/(follows|imageVolumes)(\/|$)/.test(pointer);
}
