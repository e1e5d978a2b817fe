import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'adopt',
  title: 'Move in',
  group: 'Deployment',
  about: 'Adopt a running Docker Compose project',
  load: () => import('./ui/page.tsx'),
  inProject: {
    data: () => import('./ui/host-dirs.tsx'),
    settings: () => import('./ui/project.tsx'),
  },
});
