import { definePage } from '../../daemon/sdk/ui-page.ts';

export default definePage({
  path: 'checks',
  title: 'Checks',
  group: 'Monitoring',
  about: 'Checks of commands, files and URLs',
  load: () => import('./ui/page.tsx'),
});
