import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'promotion',
  title: 'Promotion',
  group: 'Projects',
  about: 'Promote from the previous environment',
  load: () => import('./ui/page.tsx'),
});
