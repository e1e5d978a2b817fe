/**
 * Makes xterm.js work under the Content Security Policy, which allows only styles that have the page's nonce. xterm.js
 * has no nonce option, so the nonce is added to `<style>` elements as they are created. xterm.js also sets 24-bit
 * colors through `style` attributes, which the policy blocks, so those are set as DOM properties instead. Preact
 * creates elements with `createElementNS` and is not affected.
 */

/**
 * Patches `document.createElement` so that the styles that xterm.js creates pass the Content Security Policy. The patch
 * stays until the page is closed.
 */
export function obeyPolicy(): void {
  document.createElement = createElement as Document['createElement'];
}

function createElement(name: string, options?: ElementCreationOptions): HTMLElement {
  const element = Document.prototype.createElement.call(document, name, options);
  if (element instanceof HTMLStyleElement)
    element.nonce = document.querySelector<HTMLMetaElement>('meta[name=nonce]')?.content ?? '';
  if (element instanceof HTMLSpanElement) element.setAttribute = setAttribute;
  return element;
}

function setAttribute(this: HTMLElement, name: string, value: string): void {
  if (name === 'style') this.style.cssText = value;
  else Element.prototype.setAttribute.call(this, name, value);
}
