import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'pools',
  title: 'Pools',
  group: 'Infrastructure',
  about: 'iSCSI volumes (experimental)',
  load: () => import('./ui/page.tsx'),
});
