import icon from 'icon:bell';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'notifications',
  title: 'Notifications',
  icon,
  load: () => import('./ui/page.tsx'),
});
