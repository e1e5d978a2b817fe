/**
 * The base paths of the web UI and the API. A reverse proxy may serve them under a prefix, as in
 * '/cluster/ui/services'.
 */
const { pathname } = location;

export const page = /^.*?\/ui\//.exec(pathname)?.[0] ?? '/ui/';
/** The path prefix that precedes '/api/'. */
export const root = page.slice(0, -'/ui/'.length);
