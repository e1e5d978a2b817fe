import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'tokens',
  title: 'Tokens',
  group: 'Access',
  about: 'Access for CI jobs, and grants of projects',
  load: () => import('./ui/page.tsx'),
  inProject: { settings: () => import('./ui/page.tsx') },
});
