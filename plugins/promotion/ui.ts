import icon from 'icon:git-merge';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'promotion',
  title: 'Promotion',
  icon,
  load: () => import('./ui/page.tsx'),
});
