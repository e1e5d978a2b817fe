import { definePage } from '../../daemon/sdk/ui-page.ts';

export default definePage({
  path: 'network',
  title: 'Network',
  group: 'Network',
  about: 'Floating addresses, DNS, time and mail',
  load: () => import('./ui/page.tsx'),
});
