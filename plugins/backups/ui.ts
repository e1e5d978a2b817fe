import icon from 'icon:archive';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'backups',
  title: 'Backups',
  icon,
  load: () => import('./ui/page.tsx'),
});
