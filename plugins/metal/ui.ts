import icon from 'icon:cpu';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'machines',
  title: 'Machines',
  icon,
  load: () => import('./ui/page.tsx'),
});
