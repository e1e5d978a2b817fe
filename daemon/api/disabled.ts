/** Implements the daemon's flags `--no-ui` and `--no-api`. */
import { introducePath } from '../trust/introduce.ts';
import type { ApiContext } from './context.ts';

/** The paths that hosts and joining machines use. */
const hostPaths =
  /^\/(healthz|join(\/script)?|peers|(bundle|netboot)(\/.*)?|api\/v1\/(join(\/check)?|machine\/report))$/;

export function isDisabled({ https }: Pick<ApiContext, 'https'>, url = ''): boolean {
  const [path = ''] = url.split('?', 1);
  if (https === 'no-api') return !hostPaths.test(path) && path !== introducePath;
  return https === 'no-ui' && /^\/(ui(\/.*)?)?$/.test(path);
}
