import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'secrets',
  title: 'Secrets',
  group: 'Data',
  about: 'Passwords and keys in the vault',
  load: () => import('./ui/page.tsx'),
  inProject: { variables: () => import('./ui/project.tsx') },
});
