/** Returns the name that error messages use for a file. `fileName` is '' for pasted text. */
export function nameOf(fileName: string): string {
  return fileName || 'the pasted text';
}
