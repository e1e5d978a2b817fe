/**
 * Copies text to the clipboard and returns whether it succeeded. The Clipboard API requires HTTPS, so this falls back
 * to `execCommand` behind a plain HTTP proxy.
 */
export async function copyText(text: string): Promise<boolean> {
  // The DOM types declare the clipboard as always present, but it is undefined over plain HTTP.
  const clipboard = navigator.clipboard as Clipboard | undefined;
  if (clipboard === undefined) return copySelected(text);
  try {
    await clipboard.writeText(text);
    return true;
  } catch (error) {
    // The browser denied access to the clipboard.
    if (!(error instanceof DOMException)) throw error;
    return copySelected(text);
  }
}

function copySelected(text: string): boolean {
  const before = document.activeElement;
  const field = document.createElement('textarea');
  field.value = text;
  // While a modal dialog is open, only elements inside it can be selected.
  (document.querySelector('dialog[open]') ?? document.body).append(field);
  field.select();
  const isCopied = document.execCommand('copy');
  field.remove();
  if (before instanceof HTMLElement) before.focus();
  return isCopied;
}
