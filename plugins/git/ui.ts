import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'git',
  title: 'Git',
  group: 'Deployment',
  about: 'Deploy on every push',
  load: () => import('./ui/page.tsx'),
  inProject: {
    overview: () => import('./ui/project.tsx'),
    settings: () => import('./ui/page.tsx'),
  },
});
