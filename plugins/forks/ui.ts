import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'forks',
  title: 'Forks',
  group: 'Deployment',
  about: 'Copies of projects, rehearsals and previews',
  load: () => import('./ui/page.tsx'),
  inProject: {
    deployments: () => import('./ui/rehearsals.tsx'),
    data: () => import('./ui/project.tsx'),
  },
});
