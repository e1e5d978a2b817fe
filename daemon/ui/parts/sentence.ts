/**
 * Capitalizes an API message and adds a final period. If the message starts with one of `names`, its case is preserved.
 */
export function sentence(text: string, names: readonly string[] = []): string {
  const isName = names.some((name) => text.startsWith(`${name} `));
  return `${isName ? text : capitalize(text)}.`;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
