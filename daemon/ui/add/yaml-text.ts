/** Formats plain values as YAML that users can read and edit. */
export type Plain =
  | string
  | number
  | boolean
  | readonly Plain[]
  | { readonly [key: string]: Plain | undefined };

/** Formats an object as YAML with a trailing newline. Undefined fields are omitted. */
export function yamlText(value: { readonly [key: string]: Plain | undefined }): string {
  return `${lines(value).join('\n')}\n`;
}

function lines(value: Plain): readonly string[] {
  if (!isNested(value)) return [scalar(value)];
  if (Array.isArray(value))
    return (value as readonly Plain[]).flatMap((item) => {
      const [first = '', ...rest] = lines(item);
      return [`- ${first}`, ...rest.map((line) => `  ${line}`)];
    });
  return Object.entries(value).flatMap(([key, item]) => {
    if (item === undefined) return [];
    const own = lines(item);
    if (!isNested(item)) return [`${scalar(key)}: ${own[0] ?? ''}`];
    return [`${scalar(key)}:`, ...own.map((line) => `  ${line}`)];
  });
}

/** Whether a value is a non-empty list or map, which is written on separate lines. */
function isNested(value: Plain): boolean {
  return typeof value === 'object' && Object.values(value).some((item) => item !== undefined);
}

/** Strings that must be quoted because some YAML version reads them as a boolean or null. */
const reserved = /^(true|false|null|yes|no|on|off|y|n)$/i;
/** Strings that need no quotes: they start with a letter or a path and contain no special YAML characters. */
const plainText =
  /^(?:-{0,2}[A-Za-z_]|\/|\.\.?\/)[\w./@%+=,$-]*(?::[\w./@%+=,$-]+)*(?: [\w./@%+=,$-]+)*$/;

function scalar(value: Plain): string {
  if (typeof value === 'object') return Array.isArray(value) ? '[]' : '{}';
  if (typeof value !== 'string') return String(value);
  // A JSON string is also a valid YAML string.
  return plainText.test(value) && !reserved.test(value) ? value : JSON.stringify(value);
}

/** Returns undefined for an empty list or map, so that its field is omitted. */
export function unlessEmpty(value: Exclude<Plain, string | number | boolean>): Plain | undefined {
  return Object.keys(value).length === 0 ? undefined : value;
}
