import { definePage } from '../../daemon/sdk/ui-page.ts';

export default definePage({
  path: 'notifications',
  title: 'Notifications',
  group: 'Monitoring',
  about: 'Alerts by mail, chat or webhook',
  load: () => import('./ui/page.tsx'),
});
