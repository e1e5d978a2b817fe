import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'adopt',
  title: 'Move in',
  group: 'Deployment',
  about: 'Adopt a running Docker Compose project',
  load: () => import('./ui/page.tsx'),
  inProject: { settings: () => import('./ui/project.tsx') },
});
