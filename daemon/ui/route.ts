/** Client-side routing. Every view, filter and log line has a URL whose path works on any host. */
import { signal } from '@preact/signals';
import { page as base } from './data/base-path.ts';
import { closeDialog } from './parts/open-dialog.ts';

export interface Route {
  /** The path segments, such as ['services', 'mail']. Empty for the overview. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

export const route = signal(routeOf(location.href));
// A dialog belongs to the page that opened it.
route.subscribe(closeDialog);

function routeOf(address: string): Route {
  const { pathname, searchParams } = new URL(address);
  const path = pathname.startsWith(base) ? pathname.slice(base.length) : '';
  return { path: path.split('/').filter(Boolean).map(decoded), query: searchParams };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // If a path segment is not valid percent-encoding, for example because it was typed by hand, keep it undecoded. It
    // will not match any name.
    return part;
  }
}

/** Builds the URL of a view. Path segments are escaped, because they can contain user-defined names. */
export function at(path: readonly string[], query: Readonly<Record<string, string>> = {}): string {
  const search = new URLSearchParams(query).toString();
  return base + path.map(encodeURIComponent).join('/') + (search === '' ? '' : `?${search}`);
}

export function go(address: string, { isReplaced = false } = {}): void {
  if (isReplaced) history.replaceState(null, '', address);
  else history.pushState(null, '', address);
  route.value = routeOf(location.href);
}

/** Updates query parameters, such as a filter, without adding a history entry. */
export function setQuery(changes: Readonly<Record<string, string | null>>): void {
  const { path, query } = route.peek();
  const next = new URLSearchParams(query);
  for (const [name, value] of Object.entries(changes)) {
    if (value === null || value === '') next.delete(name);
    else next.set(name, value);
  }
  go(at(path, Object.fromEntries(next)), { isReplaced: true });
}

/** Returns a time from the URL, or null if it is missing or malformed. */
export function validTime(text: string | null): string | null {
  return text === null || Number.isNaN(Date.parse(text)) ? null : text;
}

/** Handles internal links without a page load, so that form input and loaded data are preserved. */
export function followLinks(): void {
  addEventListener('popstate', () => (route.value = routeOf(location.href)));
  document.addEventListener('click', (event) => {
    const link = event.target instanceof Element ? event.target.closest('a') : null;
    const isOrdinary = event.button === 0 && !event.ctrlKey && !event.metaKey && !event.shiftKey;
    if (link === null || !isOrdinary || link.target !== '' || link.hasAttribute('download')) return;
    if (link.origin !== location.origin || !link.pathname.startsWith(base)) return;
    // Let the browser handle links to an anchor in the current view, such as the skip link.
    if (link.hash !== '') return;
    event.preventDefault();
    go(link.href);
    scrollTo(0, 0);
  });
}
