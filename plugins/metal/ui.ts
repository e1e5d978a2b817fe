import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'machines',
  title: 'Machines',
  group: 'Infrastructure',
  about: 'Bare-metal installation (experimental)',
  load: () => import('./ui/page.tsx'),
});
