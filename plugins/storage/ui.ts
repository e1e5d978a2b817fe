import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'storage',
  title: 'Storage',
  group: 'Data',
  about: 'Volumes, replicas and snapshots',
  load: () => import('./ui/page.tsx'),
  inProject: { data: () => import('./ui/project.tsx') },
});
