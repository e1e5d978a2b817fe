import icon from 'icon:terminal';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'tasks',
  title: 'Tasks',
  icon,
  load: () => import('./ui/page.tsx'),
});
