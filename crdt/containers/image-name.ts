/**
 * Validates image references of the form `[REGISTRY[:PORT]/]PATH[:TAG][@DIGEST]`. An invalid name must never reach the
 * container engine: it becomes part of an API request path, and a URL would redirect that request.
 *
 * The grammar is from `regexp.go` in github.com/distribution/reference. Image IDs (`sha256:…` or hexadecimal digits)
 * are also accepted, because engines accept them wherever they accept a name.
 */
const nameCharsMax = 300;
const part = '[a-z0-9]+(?:(?:\\.|_|__|-+)[a-z0-9]+)*';
const hostPart = '[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?';
const registry = `(?:${hostPart}(?:\\.${hostPart})*|\\[[a-fA-F0-9:]+\\])(?::[0-9]{1,5})?`;
const wholeName = new RegExp(
  `^(?:${registry}/)?${part}(?:/${part})*(?::[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?` +
    '(?:@[A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,})?$',
);

/** Returns the error for an invalid image name, with a suggested correction if possible, or null if the name is valid. */
export function imageNameError(name: string): string | null {
  if (isImageName(name)) return null;
  const meant = suggestImageName(name);
  const hint = meant === null ? ", such as 'demo/site:7.1'" : `; use ${meant}`;
  return `${invalidReason(name)}${hint}`;
}

/** Strips the tag and digest from an image name: 'demo/site:7.1' becomes 'demo/site'. */
export function imageWithoutTag(name: string): string {
  return name.replace(/@.*$/, '').replace(/:[^/:]*$/, '');
}

function isImageName(name: string): boolean {
  if (name.length > nameCharsMax || !wholeName.test(name)) return false;
  const slash = name.indexOf('/');
  // A first component without a dot or port is not a registry, so it must be lowercase like the rest of the path.
  const first = name.slice(0, Math.max(0, slash));
  return first === first.toLowerCase() || /[.:]/.test(first);
}

function invalidReason(name: string): string {
  if (name.length > nameCharsMax) return `must be a name of at most ${nameCharsMax} characters`;
  if (/^[a-z][a-z0-9+.-]*:\/\//i.test(name)) return 'must be an image name, not a URL';
  if (/\s/.test(name)) return 'must be an image name without spaces';
  if (name.includes('//') || /^\/|\/$/.test(name)) return 'must not have an empty path component';
  if (/:[^/:@]*:[^/:@]*$/.test(name)) return 'must have at most one tag';
  if (isImageName(lowerCase(name))) return 'must be lowercase, except for the tag';
  return 'must be a valid image name';
}

/** Guesses the image name that the user meant, or returns null. */
function suggestImageName(name: string): string | null {
  const bare = name
    .trim()
    .replaceAll(/^[“”„'"‘’]|[“”'"‘’]$/g, '')
    .replace(/^(?:docker|podman) (?:pull|run) /, '')
    .replace(/^[a-z][a-z0-9+.-]*:\/\//i, '')
    .replace(/^(?:hub\.docker\.com|registry\.hub\.docker\.com)\/(?:_|r)\//, '')
    .replace(/^hub\.docker\.com\//, '')
    .replaceAll(/\/{2,}/g, '/')
    .replaceAll(/^\/|\/(?:tags)?$/g, '');
  return [bare, lowerCase(bare)].find((guess) => guess !== name && isImageName(guess)) ?? null;
}

function lowerCase(name: string): string {
  const end = /(?::[^/:]*)?(?:@.*)?$/.exec(name)?.index ?? name.length;
  return name.slice(0, end).toLowerCase() + name.slice(end);
}
