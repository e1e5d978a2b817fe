/** Checks what commands say when crm keeps its tables in the database of shop. */
import { afterAll, test } from 'vitest';
import { image } from '../explorer/projects.ts';
import { expectScript, type Step } from './machines/expect-script.ts';
import { SimulatorThread } from './machines/thread.ts';

const shop = (version: number): string => `x-trellis: { backup: { repository: nas } }
services:
  db: { image: '${image}', restart: always, volumes: ['data:/data'], environment: { V: ${version} } }
volumes: { data: }`;
const crm = (environment: string): string => `services:
  app: { image: '${image}', restart: always, networks: [default, shop], environment: ${environment} }
  cache: { image: '${image}', restart: always }
networks: { shop: { name: shop_default, external: true } }`;

const files = {
  '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
  '/root/shop/compose.yaml': shop(1),
  '/root/shop/next.yaml': shop(2),
  '/root/crm/compose.yaml': crm('{}'),
  '/root/crm/broken.yaml': crm('{ EXIT_AFTER: 0 }'),
};

const apply = (file: string): string => `h1: apply -f /root/${file}.yaml --no-push --wait --yes`;
const setup: readonly Step[] = [
  'h1: init --name acme --role main --passphrase-file /root/pass',
  'h1: invite --role main --json',
  'h2: join',
  'h1: invite --witness --json',
  'h3: join',
  'wait: 20s',
  'h1: secret put password /root/pass',
  'h1: repository add nas /srv/nas --password-secret password',
  `${apply('shop/compose')} --init-on h1`,
  `${apply('crm/compose')} --init-on h1`,
  'wait: 15s',
];

const thread = new SimulatorThread();
afterAll(() => thread[Symbol.asyncDispose]());

const [losesData, losesAccess] = [
  /shop is used by crm \(crm-app\): any data that they keep in shop is replaced too/,
  /crm \(crm-app\) will keep running, but can no longer reach shop-db/,
];

test('commands name the users of a project, and what happens to them', { timeout: 120_000 }, () =>
  expectScript(thread, files, [
    ...setup,
    ['h1: project show shop', 'ok', /used by +crm \(crm-app\)/],
    ['h1: project show crm', 'ok', /^(?![^]*used by)[^]*uses +shop/],
    'h1: backup run shop',
    'h1: storage snapshot shop early',
    apply('shop/next'),
    ['h1: project rollback shop --dry-run', 'ok', /^(?![^]*crm)[^]*2 other services are unchanged/],
    ['h1: project rollback shop --with-data --dry-run', 'ok', /1 other service is unchanged/],
    ...[
      'project rollback shop --with-data',
      'storage rollback shop --to early',
      'backup restore shop',
    ].flatMap((command): Step[] => [
      [`h1: ${command} --dry-run`, 'ok', losesData],
      [`h1: ${command}`, 'fails', losesData],
      [`h1: ${command} --yes`, 'ok', losesData],
      'wait: 10s',
    ]),
    ['h1: backup restore shop --as copy --dry-run', 'ok', /^(?![^]*crm)/],
    ['h1: project stop crm --dry-run', 'ok', /^(?![^]*shop)/],
    ['h1: service stop shop-db --dry-run', 'ok', losesAccess],
    ['h1: project stop shop --dry-run', 'ok', losesAccess],
    ['h1: project stop shop --wait', 'ok', losesAccess],
    'h1: project start shop --wait',
    ['h1: project fork crm --dry-run', 'ok', /in a fork, crm-app cannot reach project shop/],
    ['h1: project fork crm --service cache --dry-run', 'ok', /^(?![^]*shop)/],
    [`${apply('crm/broken')} --rehearse`, 'fails', /in its rehearsal.*cannot reach project shop/],
    ['h1: down shop --dry-run', 'ok', losesAccess],
    ['h1: down shop', 'fails', losesAccess],
    'h1: project stop shop --wait',
    ['h1: down shop --yes', 'ok', losesAccess],
  ]),
);

test(
  'a deployment is not blamed for the outage of a project that it uses',
  { timeout: 120_000 },
  () => {
    const isInnocent: Step = ['h1: status', 'fails', /^(?![^]*(unstable|rollback))[^]*crm-app/];
    return expectScript(thread, files, [
      ...setup,
      'h1: project stop shop --wait',
      'h1: service update crm-app --set-env EXIT_AFTER=15 --yes',
      'wait: 50s',
      isInnocent,
      'h1: project start shop --wait',
      'wait: 90s',
      ['h1: status', 'fails', /deployment 2 of crm is unstable/],
      'h1: host drain h1 --yes',
      'wait: 40s',
      ['h1: ps crm-app', 'ok', /h2/],
      isInnocent,
    ]);
  },
);
