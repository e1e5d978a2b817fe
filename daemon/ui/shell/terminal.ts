/** Sets up the xterm.js terminal. The library is large, so this module is loaded only when the user first opens a shell. */
import { FitAddon } from '@xterm/addon-fit';
import { Terminal, type ITheme } from '@xterm/xterm';
import styles from 'file:@xterm/xterm/css/xterm.css';
import { page } from '../data/base-path.ts';

const linesKept = 5_000;

/*
 * This patch makes xterm.js work under the Content Security Policy, which allows only styles that have the page's
 * nonce. xterm.js has no nonce option, so the nonce is added to `<style>` elements as they are created. xterm.js also
 * sets 24-bit colors through `style` attributes, which the policy blocks, so those are set as DOM properties instead.
 * Preact creates elements with `createElementNS` and is not affected.
 */
document.createElement = createElement as Document['createElement'];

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

export interface OpenTerminal {
  readonly terminal: Terminal;
  /** Resizes the terminal to fill its container. */
  readonly fit: () => void;
  /** Applies the colors of the current theme. */
  readonly paint: () => void;
}

export async function openTerminal(place: HTMLElement): Promise<OpenTerminal> {
  await loadStyles();
  const { fontFamily } = getComputedStyle(place);
  const terminal = new Terminal({
    fontFamily,
    fontSize: 13,
    lineHeight: 1.2,
    minimumContrastRatio: 4.5,
    scrollback: linesKept,
    theme: themeOf(),
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(place);
  fit.fit();
  return {
    terminal,
    fit: () => fit.fit(),
    paint: () => void (terminal.options.theme = themeOf()),
  };
}

let loading: Promise<void> | null = null;

function loadStyles(): Promise<void> {
  loading ??= new Promise((resolve, reject) => {
    const link = document.createElement('link');
    link.rel = 'stylesheet';
    link.href = `${page}${styles.split('/').at(-1)}`;
    link.addEventListener('load', () => resolve());
    link.addEventListener('error', () => {
      link.remove();
      loading = null;
      reject(new Error('the terminal stylesheet could not be loaded'));
    });
    document.head.append(link);
  });
  return loading;
}

/** Builds the terminal theme from the same colors that the log view uses. */
function themeOf(): ITheme {
  const style = getComputedStyle(document.documentElement);
  const color = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  const [text, muted] = [color('text'), color('muted')];
  const hues = {
    red: color('bad'),
    green: color('ok'),
    yellow: color('warn'),
    blue: color('accent'),
    magenta: color('violet'),
    cyan: color('teal'),
  };
  return {
    ...hues,
    brightRed: hues.red,
    brightGreen: hues.green,
    brightYellow: hues.yellow,
    brightBlue: hues.blue,
    brightMagenta: hues.magenta,
    brightCyan: hues.cyan,
    black: text,
    white: muted,
    brightBlack: muted,
    brightWhite: text,
    foreground: text,
    background: color('sunken'),
    cursor: color('accent'),
    cursorAccent: color('sunken'),
    selectionBackground: color('accent'),
    selectionForeground: color('on-accent'),
  };
}
