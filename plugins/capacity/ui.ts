import icon from 'icon:scaling';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'capacity',
  title: 'Capacity',
  icon,
  load: () => import('./ui/page.tsx'),
});
