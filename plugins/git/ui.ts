import icon from 'icon:git-branch';
import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({ path: 'git', title: 'Git', icon, load: () => import('./ui/page.tsx') });
