import icon from 'icon:check';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'checks',
  title: 'Checks',
  icon,
  load: () => import('./ui/page.tsx'),
});
