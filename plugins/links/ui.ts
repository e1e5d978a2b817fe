import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'links',
  title: 'Links',
  group: 'Network',
  about: 'Links to other clusters',
  load: () => import('./ui/page.tsx'),
});
