import icon from 'icon:link';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'links',
  title: 'Links',
  icon,
  load: () => import('./ui/page.tsx'),
});
