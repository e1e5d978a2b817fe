/** The web UI's typed calls, live data, routes and formatters. */
export type { Params } from '../ui/client/api.ts';
export { call, type Answer, type Operation } from '../ui/data/api.ts';
export { page as basePath } from '../ui/data/base-path.ts';
export { begin } from '../ui/data/session.ts';
export { base64, fromBase64, save } from '../ui/data/bytes.ts';
export { nowMs } from '../ui/data/clock.ts';
export { discard, draft } from '../ui/data/drafts.ts';
export { hasPermission, missingPermission } from '../ui/data/permissions.ts';
export {
  retryUntilSuccess,
  useAbortable,
  useAnswer,
  useLifetime,
  usePolled,
  useRequest,
} from '../ui/data/requests.ts';
export { cluster, namesOf, rolesNow, store } from '../ui/data/store.ts';
export { stripAnsi } from '../ui/log/ansi.ts';
export { dayOf, formatTime } from '../ui/log/times.ts';
export { at, go, route, setQuery } from '../ui/route.ts';
export type { ProjectProps } from '../ui/plugin-page.ts';
export { isStorageOf, servicesIn, useSites } from '../ui/projects/summary.tsx';
export { databasePorts } from '../ui/services/open-ports.ts';
export { selectedEnv, selectEnv } from '../ui/data/environment.ts';
