import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'sites',
  title: 'Sites',
  group: 'Projects',
  about: 'Domains and certificates',
  access: 'project',
  load: () => import('./ui/page.tsx'),
  inProject: { overview: () => import('./ui/project.tsx') },
});
