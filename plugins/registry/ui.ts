import icon from 'icon:package';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'images',
  title: 'Images',
  icon,
  load: () => import('./ui/page.tsx'),
});
