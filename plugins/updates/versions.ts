/** Reads version numbers from the tags and configurations of images. */

export function tagOf(image: string): string {
  return /:([^/:]+)$/.exec(image.replace(/@.*/, ''))?.[1] ?? 'latest';
}

/** Tags are comparable if they have the same `form`, as 17.2-alpine and 18.0-alpine do. Dates are not versions. */
function parseTag(
  tag: string,
): { readonly form: string; readonly numbers: readonly number[] } | null {
  const [, prefix, version, suffix = ''] = /^(v?)(\d+(?:\.\d+)*)([-_].*)?$/.exec(tag) ?? [];
  const numbers = version?.split('.').map(Number);
  return numbers
    ? { form: [prefix, numbers.length, numbers[0]! >= 1_000, suffix].join(), numbers }
    : null;
}

function compareVersions(a: readonly number[], b: readonly number[]): number {
  return a.map((number, index) => number - b[index]!).find(Boolean) ?? 0;
}

export function hasVersionTag(image: string): boolean {
  return parseTag(tagOf(image)) !== null;
}

/** Returns the newest tag of the same major version, followed by the newest of all, as far as they are newer. */
export function newerTags(tag: string, all: readonly string[]): readonly string[] {
  const own = parseTag(tag);
  const newer = all
    .flatMap((name) => {
      const one = parseTag(name);
      return own && one?.form === own.form && compareVersions(one.numbers, own.numbers) > 0
        ? { name, ...one }
        : [];
    })
    .toSorted((a, b) => compareVersions(b.numbers, a.numbers));
  const found = [newer.find(({ numbers }) => numbers[0] === own?.numbers[0]), newer[0]];
  return [...new Set(found.flatMap((one) => one?.name ?? []))];
}

/** Lists the major versions that an image declares. It includes its variables, because the label can come from its base. */
export function declaredMajors(config: Buffer): string {
  const parsed = JSON.parse(config.toString()) as {
    config?: { Labels?: Record<string, string>; Env?: string[] };
  };
  const { Labels, Env } = parsed.config ?? {};
  const majorOf = (text = ''): string | undefined => /^v?(0\.\d+|\d+)\b/.exec(text)?.[1];
  const own = majorOf(Labels?.['org.opencontainers.image.version']);
  // Images that are built on Ubuntu inherit its label.
  if (own === undefined || Labels?.['org.opencontainers.image.ref.name'] === 'ubuntu') return '';
  const variables = (Env ?? []).flatMap(
    (line) => majorOf(/^\w+_(?:MAJOR|VERSION)=(.*)/.exec(line)?.[1]) ?? [],
  );
  return [own, ...variables].join();
}
