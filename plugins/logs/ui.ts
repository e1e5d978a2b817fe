import icon from 'icon:search';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'logs',
  title: 'Logs',
  icon,
  load: () => import('./ui/page.tsx'),
});
