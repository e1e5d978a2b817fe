/** For `ui.ts`, which is part of the web UI's first load. */

/** Adds a page to the web UI. */
export { definePage } from '../ui/plugin-page.ts';
