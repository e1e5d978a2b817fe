import icon from 'icon:refresh-cw';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'updates',
  title: 'Image updates',
  icon,
  load: () => import('./ui/page.tsx'),
});
