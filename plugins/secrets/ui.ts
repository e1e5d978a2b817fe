import icon from 'icon:lock-keyhole';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'secrets',
  title: 'Secrets',
  icon,
  load: () => import('./ui/page.tsx'),
});
