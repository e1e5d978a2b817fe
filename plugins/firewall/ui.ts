import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'firewall',
  title: 'Firewall',
  group: 'Network',
  about: 'Who can reach which port',
  load: () => import('./ui/page.tsx'),
  inProject: { settings: () => import('./ui/isolation.tsx') },
});
