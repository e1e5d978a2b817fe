import icon from 'icon:key-round';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'tokens',
  title: 'Tokens',
  icon,
  load: () => import('./ui/page.tsx'),
});
