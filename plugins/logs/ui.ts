import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'logs',
  title: 'Logs',
  group: 'Activity',
  about: 'Search the stored logs',
  load: () => import('./ui/page.tsx'),
});
