import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'packages',
  title: 'Packages',
  group: 'Deployment',
  about: 'Ready-made databases and signed packages',
  load: () => import('./ui/page.tsx'),
  inNewProject: {
    by: 'template',
    title: 'Template',
    about: 'Install a known application',
    access: 'operator',
    load: () => import('./ui/templates.tsx'),
  },
  inProject: { source: () => import('./ui/project.tsx') },
});
