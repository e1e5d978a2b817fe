import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'upgrade',
  title: 'Upgrade',
  group: 'Infrastructure',
  about: 'Upgrade Trellis on all hosts',
  load: () => import('./ui/page.tsx'),
});
