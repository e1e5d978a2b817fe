import icon from 'icon:users';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'accounts',
  title: 'Accounts',
  icon,
  load: () => import('./ui/page.tsx'),
});
