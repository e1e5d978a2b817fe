import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'images',
  title: 'Images',
  group: 'Deployment',
  about: "The cluster's image registry",
  load: () => import('./ui/page.tsx'),
});
