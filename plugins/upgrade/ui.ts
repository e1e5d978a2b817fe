import icon from 'icon:circle-arrow-up';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'upgrade',
  title: 'Upgrade',
  icon,
  load: () => import('./ui/page.tsx'),
});
