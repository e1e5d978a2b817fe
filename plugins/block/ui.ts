import icon from 'icon:database';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'pools',
  title: 'Pools',
  icon,
  load: () => import('./ui/page.tsx'),
});
