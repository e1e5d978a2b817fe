/** Reads version numbers from the tags and configurations of images. */

export function tagOf(image: string): string {
  return /:([^/:]+)$/.exec(image.replace(/@.*/, ''))?.[1] ?? 'latest';
}

/** The parts of a suffix that count builds or name the base system's release. Others, such as -pg17, choose a variant. */
const buildNumber =
  /(?<=(?:^|[-_.])(?:ls|r|build|alpine|debian|ubi|ubu|ubuntu)-?)\d+(?:\.\d+)*|(?<=[-_.])20\d{6,}/g;
const commitHash = /(?<=[-_.])g?(?=\d*[a-f])[0-9a-f]{7,40}(?=$|[-_.])/g;

interface Version {
  /** Tags are comparable if they have the same form, as 17.2-alpine3.20 and 18.0-alpine3.22 do. Dates are not versions. */
  readonly form: string;
  /** The version, followed by the build numbers. */
  readonly numbers: readonly number[];
}

function parseTag(tag: string): Version | null {
  if (tag.length > 128) return null;
  const [, prefix, version, rest = ''] = /^(v?)(\d+(?:\.\d+)*)((?:[-_]|ubu\d).*)?$/.exec(tag) ?? [];
  if (version === undefined) return null;
  const suffix = rest.replaceAll(commitHash, '*');
  const numbers = [version, ...(suffix.match(buildNumber) ?? [])].join('.').split('.').map(Number);
  const variant = suffix.replaceAll(buildNumber, (text) => text.replaceAll(/\d+/g, '#'));
  return { form: [prefix, numbers.length, numbers[0]! >= 1_000, variant].join(), numbers };
}

function compareVersions(a: readonly number[], b: readonly number[]): number {
  return a.map((number, index) => number - b[index]!).find(Boolean) ?? 0;
}

export function hasVersionTag(image: string): boolean {
  return isVersion(tagOf(image));
}

export function isVersion(tag: string): boolean {
  return parseTag(tag) !== null;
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

const versionLabel = 'org.opencontainers.image.version';

interface BuildStep {
  readonly created_by?: string;
  readonly empty_layer?: boolean;
}

/** Whether the version label is that of a base image, which ends with its command before more layers follow. */
function isInherited(label: string, history: readonly BuildStep[]): boolean {
  // Ubuntu's newer images have no history of their labels.
  if (/^\d\d\.(04|10)$/.test(label)) return true;
  const steps = history.map(({ created_by = '' }) => `${created_by.replaceAll('"', '')} `);
  const labeled = steps.findLastIndex((step) => step.includes(`${versionLabel}=${label} `));
  const end = steps.findIndex(
    (step, index) => index > labeled && /^(.*#\(nop\) +)?(CMD|ENTRYPOINT) /.test(step),
  );
  return labeled >= 0 && end >= 0 && history.slice(end + 1).some((step) => !step.empty_layer);
}

/** Lists the major versions that an image declares. It includes its variables, because the label can come from its base. */
export function declaredMajors(config: Buffer): string {
  const parsed = JSON.parse(config.toString()) as {
    config?: { Labels?: Record<string, string>; Env?: string[] };
    history?: readonly BuildStep[] | null;
  };
  const { Labels, Env } = parsed.config ?? {};
  const majorOf = (text = ''): string | undefined => /^v?(0\.\d+|\d+)\b/.exec(text)?.[1];
  const label = Labels?.[versionLabel] ?? '';
  const own = majorOf(label);
  if (own === undefined || isInherited(label, parsed.history ?? [])) return '';
  const variables = (Env ?? []).flatMap(
    (line) => majorOf(/^\w+_(?:MAJOR|VERSION)=(.*)/.exec(line)?.[1]) ?? [],
  );
  return [own, ...variables].join();
}
