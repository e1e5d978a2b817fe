import { definePage } from '../../daemon/sdk/ui-page.ts';

export default definePage({
  path: 'accounts',
  title: 'Accounts',
  group: 'Access',
  about: 'SSH logins and keys on the hosts',
  load: () => import('./ui/page.tsx'),
});
