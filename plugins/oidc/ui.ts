import { definePage } from '../../daemon/ui/plugin-page.ts';

export default definePage({
  path: 'single-sign-on',
  title: 'Single sign-on',
  group: 'Access',
  about: 'Login through OpenID Connect, and the permissions of groups',
  load: () => import('./ui/page.tsx'),
  inLoginForm: () => import('./ui/login.tsx'),
});
