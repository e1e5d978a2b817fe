import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'updates',
  title: 'Image updates',
  group: 'Deployment',
  about: 'New images and automatic updates',
  load: () => import('./ui/page.tsx'),
  inProject: { settings: () => import('./ui/page.tsx') },
});
