import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'git',
  title: 'Git',
  group: 'Deployment',
  about: 'Deploy on every push',
  load: () => import('./ui/page.tsx'),
  inNewProject: {
    by: 'git',
    title: 'Git repository',
    about: 'Build and deploy every push',
    access: 'admin',
    load: () => import('./ui/new-project.tsx'),
  },
  inProject: {
    source: () => import('./ui/project.tsx'),
    settings: () => import('./ui/page.tsx'),
  },
});
