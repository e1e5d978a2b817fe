import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'packages',
  title: 'Packages',
  group: 'Deployment',
  about: 'Ready-made databases and signed packages',
  load: () => import('./ui/page.tsx'),
});
