import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'tasks',
  title: 'Tasks',
  group: 'Infrastructure',
  about: 'Run a command on hosts',
  access: 'admin',
  load: () => import('./ui/page.tsx'),
});
