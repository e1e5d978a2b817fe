/** Commands for deployment from Git. */
import {
  booleanFlag,
  editsConfiguration,
  durationFlag,
  integerFlag,
  localFileFlag,
  projectArg,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  tlsFlag,
} from '../../daemon/commands/flags.ts';
import { gitTable, inspectionText, requestText, stateLine } from './views.ts';
import {
  errorCharsMax,
  warningsMax,
  type GitAdded,
  type GitInspection,
  type GitRequested,
  type GitRow,
  type Webhook,
  webhookAdvice,
} from './answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

const ofProject = { ...editsConfiguration, positionals: [projectArg] } as const;
/** These commands create and revoke a token, which is an operator of the cluster. */
const setsUp = { ...ofProject, access: 'admin', isClusterWide: true, otherEnv: 'refuse' } as const;
const noWaitFlag = booleanFlag('no-wait', 'Return without waiting for the deployment');
const inRepository = {
  countMax: 10,
  max: 200,
  pattern: [/^(?!(.*\/)?\.\.(\/|$))[^\0\n]*$/, 'must be a path in the repository'],
} as const;

const urlArg = { name: 'URL', param: 'url', max: 500 } as const;
const sourceFlags = [
  stringFlag('branch', 'NAME', 'Branch to deploy (default: main)', {
    max: 200,
    pattern: [/^[^\s~^:?*[\\\0]+$/, 'must be the name of a branch'],
  }),
  stringsFlag(
    'path',
    'PATH',
    'Compose file (repeatable) or its directory (default: the top directory)',
    { param: 'paths', countMin: 1, ...inRepository },
  ),
  stringsFlag('env-path', 'PATH', 'File in the repository to read instead of .env (repeatable)', {
    param: 'envFiles',
    ...inRepository,
  }),
  stringsFlag('profile', 'NAME', 'Compose profile to enable (repeatable)', {
    param: 'profiles',
    countMax: 20,
    max: 100,
  }),
  localFileFlag(
    'credentials-file',
    'FILE',
    'File with a private SSH key or USER:TOKEN, or - for standard input',
  ),
  stringFlag('credentials', 'TEXT', 'A private SSH key or USER:TOKEN', {
    only: 'api',
    max: 20_000,
  }),
] as const;
const requestFlags = [
  booleanFlag('rehearse', "Try the commit on a copy of the project's data first"),
  booleanFlag('dry-run', 'Show which changes outside Git would be replaced'),
  noWaitFlag,
] as const;

export default section('desired state', {
  'git inspect': command({
    summary: 'List the variables and grants that a repository needs, without deploying it',
    ...setsUp,
    isMutation: false,
    positionals: [{ name: 'PROJECT', param: 'project', isName: true, max: 40 }, urlArg],
    flags: [
      ...sourceFlags,
      { name: 'set', kind: 'pairs', value: 'NAME=VALUE', summary: 'Assume a value for a variable' },
    ],
    examples: ['trellis git inspect shop https://example.com/team/shop.git'],
    answer: typed<GitInspection>(),
    view: inspectionText,
    handler: () => import('../../daemon/cli/handlers/credentials.ts'),
  }),
  'git add': command({
    summary: 'Deploy a Compose project from a Git repository, now and after every push',
    about:
      'For an SSH URL without --credentials-file, it generates a deploy key. Run the command again to change a setting; the others are kept. ' +
      'The repository can use only its own files, and what `trellis project grant` allows.',
    ...setsUp,
    positionals: [projectArg, urlArg],
    flags: [
      ...sourceFlags,
      stringFlag('role', 'ROLE', 'Role whose hosts run the project', {
        complete: 'role',
        isName: true,
      }),
      durationFlag('interval', 'TIME', 'Time between two polls, at least 10s (default: 5m)', {
        param: 'intervalMs',
        min: 10_000,
        max: 86_400_000,
      }),
      stringFlag(
        'domain',
        'DOMAIN',
        'Domain to grant, and to add as a site once its service exists',
        {
          max: 253,
        },
      ),
      stringFlag('service', 'NAME', 'With --domain, the service in the Compose file', { max: 100 }),
      integerFlag('port', 'PORT', "With --domain, the service's port", { min: 1, max: 65_535 }),
      tlsFlag,
      booleanFlag('new-host-key', "Accept the SSH server's current host key"),
      booleanFlag(
        'local-images',
        "Let builds use the host's images, including those of other projects",
      ),
      noWaitFlag,
    ],
    examples: [
      'trellis git add shop git@example.com:team/shop.git',
      'trellis git add shop https://example.com/team/shop.git --branch stable --path deploy --credentials-file token.txt',
    ],
    audited: ['branch', 'paths'],
    answer: typed<GitAdded>(),
    view: (data) =>
      data.needsKey
        ? `Add this read-only deploy key to the repository, and then run \`trellis git sync ${data.project}\`:\n${data.deployKey}`
        : stateLine(data),
    handler: () => import('../../daemon/cli/handlers/credentials.ts'),
  }),
  'git ls': command({
    summary: 'List the projects that are deployed from Git, with their commits and problems',
    ...readOnlyAccess,
    examples: ['trellis git ls'],
    answer: typed<readonly GitRow[]>(),
    view: gitTable,
  }),
  'git sync': command({
    summary: "Deploy the branch's latest commit now, even if it has failed before",
    ...ofProject,
    flags: [
      booleanFlag('overwrite', 'Replace the changes that were made outside Git'),
      ...requestFlags,
    ],
    examples: ['trellis git sync shop'],
    answer: typed<GitRequested>(),
    view: requestText,
  }),
  'git pause': command({
    summary: 'Cancel a build, and deploy no new commits until `trellis git resume`',
    ...ofProject,
    examples: ['trellis git pause shop'],
    answer: typed<GitRow>(),
    view: stateLine,
  }),
  'git resume': command({
    summary: "End a pause, and replace the running version with the branch's latest commit",
    ...ofProject,
    flags: requestFlags,
    examples: ['trellis git resume shop'],
    answer: typed<GitRequested>(),
    view: requestText,
  }),
  'git webhook': command({
    summary: 'Create the URL and secret of a webhook, so that a push is deployed at once',
    about:
      'It works with GitHub, GitLab, Gitea and Forgejo. The new secret replaces the previous one.',
    ...setsUp,
    examples: ['trellis git webhook shop'],
    answer: typed<Webhook>(),
    view: ({ url, secret }) =>
      `Add a webhook for push events to the repository. The secret is shown only once.\n${webhookAdvice}\nURL:    ${url}\nSecret: ${secret}`,
  }),
  'git rm': command({
    summary: 'Stop deploying a project from Git, and delete its credentials',
    ...setsUp,
    examples: ['trellis git rm shop'],
    answer: typed<{ readonly project: string }>(),
    view: ({ project }) =>
      `${project} is no longer deployed from Git; its services and data are unchanged`,
  }),
  'git finish': command({
    summary: 'Wait for the services of an applied commit, and record the outcome',
    ...ofProject,
    flags: [
      stringFlag('hash', 'HASH', 'The commit', { isRequired: true, max: 64 }),
      stringsFlag('warnings', 'TEXT', 'The warnings of `apply`', {
        countMax: warningsMax,
        max: 400,
      }),
      stringFlag('request', 'ID', 'The request that the attempt answers', { default: '', max: 64 }),
      stringFlag('error', 'TEXT', 'Why the commit could not be applied', {
        default: '',
        max: errorCharsMax,
      }),
    ],
    audited: ['hash'],
    answer: typed<null>(),
  }),
});
