import icon from 'icon:route';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'network',
  title: 'Network',
  icon,
  load: () => import('./ui/page.tsx'),
});
