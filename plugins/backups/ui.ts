import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'backups',
  title: 'Backups',
  group: 'Data',
  about: 'Repositories, schedules and restore',
  load: () => import('./ui/page.tsx'),
  inProject: { overview: () => import('./ui/summary.tsx'), data: () => import('./ui/project.tsx') },
});
