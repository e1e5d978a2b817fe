import icon from 'icon:import';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'adopt',
  title: 'Move in',
  icon,
  load: () => import('./ui/page.tsx'),
});
