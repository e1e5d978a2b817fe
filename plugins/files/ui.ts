import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'files',
  title: 'Files',
  group: 'Deployment',
  about: 'Configuration files and values',
  load: () => import('./ui/page.tsx'),
});
