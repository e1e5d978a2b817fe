/** The usage charts of a host or service, loaded on demand. */
import { lazy } from './lazy.tsx';

export const UsageGraphs = lazy(() => import('./usage-graphs.tsx'));
