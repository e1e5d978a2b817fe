/**
 * Makes xterm.js work under the Content Security Policy, which allows only styles that have the page's nonce. xterm.js
 * has no nonce option, so the nonce is added to `<style>` elements as they are created. It also sets true colors
 * through `style` attributes, which the policy blocks, so those are set as properties instead. Preact uses
 * `createElementNS` and is not affected.
 */

/** Patches `document.createElement` until the page is closed. */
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
