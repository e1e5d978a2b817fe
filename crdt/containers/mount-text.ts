/**
 * Parses and formats a mount of a service's storage: `PART` or `PART:OPTIONS`, where PART is a subdirectory, or `.` for
 * the entire storage. The comma-separated options are `ro`, `image` (initialize from the image) and `begin=HASH`
 * (initialize from an uploaded archive).
 */

export interface StoragePart {
  /** The path relative to the storage root, or '' for the entire storage. */
  readonly part: string;
  readonly isReadOnly: boolean;
  /**
   * How the mounted directory is initialized if it is empty: from the image's files at the mount point, from an
   * uploaded tar archive, or not at all.
   */
  readonly begin: 'nothing' | 'image' | { readonly blob: string };
}

const charsMax = 512;
const hashPattern = /^[0-9a-f]{64}$/;

/** Parses a storage mount. Returns null if it is invalid. */
export function parseStoragePart(text: string): StoragePart | null {
  const [path = '', options, ...rest] = text.split(':');
  if (rest.length > 0 || text.length > charsMax || !isPart(path)) return null;
  let isReadOnly = false;
  let begin: StoragePart['begin'] = 'nothing';
  for (const option of options?.split(',') ?? []) {
    const blob = option.startsWith('begin=') ? option.slice('begin='.length) : null;
    if (option === 'ro') isReadOnly = true;
    else if (option === 'image') begin = 'image';
    else if (blob !== null && hashPattern.test(blob)) begin = { blob };
    else return null;
  }
  return { part: path === '.' ? '' : path, isReadOnly, begin };
}

export function formatStoragePart({ part, isReadOnly, begin }: StoragePart): string {
  const options = [
    ...(isReadOnly ? ['ro'] : []),
    ...(begin === 'image' ? ['image'] : []),
    ...(typeof begin === 'object' ? [`begin=${begin.blob}`] : []),
  ];
  return [part === '' ? '.' : part, ...(options.length > 0 ? [options.join(',')] : [])].join(':');
}

/**
 * Whether a path is a valid subdirectory of a storage: names separated by single slashes. Names that start with
 * '.trellis' are reserved.
 */
function isPart(path: string): boolean {
  if (path === '.') return true;
  return (
    /^[A-Za-z0-9._@+-]+(\/[A-Za-z0-9._@+-]+)*$/.test(path) &&
    !path.split('/').some((name) => name === '.' || name === '..' || name.startsWith('.trellis'))
  );
}
