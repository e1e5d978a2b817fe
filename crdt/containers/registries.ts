/** Names of image registries, and the secrets that hold their credentials. */

export const dockerHub = 'docker.io';

const hubNames = [
  dockerHub,
  'index.docker.io',
  'registry-1.docker.io',
  'registry.hub.docker.com',
  'hub.docker.com',
];

function isHost(name: string): boolean {
  return /[.:]/.test(name) || name === 'localhost';
}

/** Returns an image's registry. The first path segment is a registry if it contains a dot or a port, or is 'localhost'. */
export function registryOf(image: string): string {
  const first = image.slice(0, Math.max(0, image.indexOf('/')));
  return isHost(first) ? first : dockerHub;
}

/** Lists the names that the secret for an image's registry may have, in order of precedence. */
export function registrySecretNames(image: string): readonly [string, ...string[]] {
  const host = registryOf(image).toLowerCase();
  const [first = host, ...others] = hubNames.includes(host) ? hubNames : [];
  return [`registry.${first}`, ...others.map((name) => `registry.${name}`)];
}

export function isRegistrySecret(name: string): boolean {
  return isHost(/^registry\.([a-z\d.-]+(?::\d+)?)$/.exec(name)?.[1] ?? '');
}

/** Parses 'user:password', or returns null. The password may have colons and several lines, as JSON keys do. */
export function parseRegistryLogin(
  text: string,
): { readonly username: string; readonly password: string } | null {
  const [, username, password] = /^([^\s:"{]+):(\S.*)$/s.exec(text.trim()) ?? [];
  return username === undefined || password === undefined ? null : { username, password };
}
