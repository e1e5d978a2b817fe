import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'capacity',
  title: 'Capacity',
  group: 'Infrastructure',
  about: 'Autoscaling and rented hosts',
  load: () => import('./ui/page.tsx'),
});
