/** The files, commands and Compose settings with which the operator sets up the extras of a cluster. */
import { domain, image, webSite } from './projects.ts';
import { layouts, type Extra, type Setup } from './setup.ts';

interface Preparation {
  readonly files?: Readonly<Record<string, string>>;
  /** They run before the projects are applied. */
  readonly commands?: readonly string[];
  /** They run after the projects are applied. */
  readonly laterCommands?: readonly string[];
  /** The additions to `x-trellis` of `shop`. */
  readonly settings?: object;
}

export const repositoryArgs =
  'offsite s3:https://s3.invalid/backups --password-secret backup-password --credentials-secret backup-s3';

export const gitArgs = 'shop https://git.invalid/shop.git --interval 10s --no-wait';

export const tokenArgs = 'ci --project shop';

const grant =
  'project grant shop --port 8090,8190 --network shared --image 127.0.0.1:5000/writer,127.0.0.1:5000/volume-writer';

/** The daemon of the broken release exits at once, and the forged one has a wrong signature. */
export const releases = { installed: '9.0.0', forged: '9.0.1', broken: '9.0.2', latest: '9.1.0' };

/** It declares a volume, and writes a file to it when it starts. */
export const notesImage = '127.0.0.1:5000/notes';

const repository: Preparation = {
  files: {
    '/root/backup-password': 'the first password',
    '/root/s3.env': 'AWS_ACCESS_KEY_ID=explorer\nAWS_SECRET_ACCESS_KEY=simulated',
  },
  commands: [
    'secret put backup-password /root/backup-password',
    'secret put backup-s3 /root/s3.env',
    `repository add ${repositoryArgs}`,
  ],
};

/** The files that the extra `sharing` adds to each project, for a second `-f`. */
export const overrides = {
  worker: { services: { worker: { image, restart: 'unless-stopped', stop_grace_period: '3s' } } },
  domain: { 'x-trellis': { sites: { [domain]: webSite } } },
  path: { 'x-trellis': { sites: { [`${domain}/blog`]: webSite } } },
  alias: { 'x-trellis': { sites: { 'other.test': { ...webSite, aliases: [domain] } } } },
};

const preparations: Readonly<Record<Extra, (setup: Setup) => Preparation>> = {
  backups: () => ({
    ...repository,
    settings: { backup: { repository: 'offsite', schedule: '30 * * * *', keep: { last: 2 } } },
  }),
  upgrade: () => ({}),
  git: () => ({ laterCommands: [grant, `git add ${gitArgs}`] }),
  pushes: () => ({ ...repository, laterCommands: [grant, `git add ${gitArgs}`] }),
  token: () => ({
    files: {
      '/root/shop/build-1.yaml': 'services: { db: { environment: { BUILD: one } } }',
      '/root/shop/build-2.yaml': 'services: { db: { environment: { BUILD: two } } }',
    },
    laterCommands: [grant, `token create ${tokenArgs}`],
  }),
  registry: () => ({}),
  sharing: ({ projects }) => ({
    files: Object.fromEntries(
      projects.flatMap(({ name }) =>
        Object.entries(overrides).map(([file, content]) => [
          `/root/${name}/${file}.yaml`,
          JSON.stringify(content),
        ]),
      ),
    ),
  }),
  level9: () => ({}),
  adopted: () => ({}),
  iscsi: ({ layout }) => ({
    commands: Array.from(
      { length: layouts[layout].data },
      (_, index) => `pool add h${index + 1} --size 4Gi`,
    ),
    settings: { volume: '1Gi' },
  }),
  provider: () => ({
    files: {
      '/root/rent/notes.yaml': notesFile(1, 1),
      '/root/idle/notes.yaml': notesFile(1, 0),
      '/root/none/notes.yaml': 'apiVersion: trellis/v1\nroles: { rented: {} }',
      '/root/release/notes.yaml': notesFile(0, 0),
    },
    commands: ['apply -f /root/rent/notes.yaml --no-push'],
  }),
};

function notesFile(machines: number, instances: number): string {
  return `apiVersion: trellis/v1
roles: { rented: { minHosts: 0, provider: { name: simulated, size: small, max: ${machines} } } }
services: { notes: { role: rented, image: '${notesImage}:1', count: { perRole: ${instances} } } }`;
}

export function preparationOf(setup: Setup): Required<Preparation> {
  const all = setup.extras.map((extra) => preparations[extra](setup));
  return {
    files: Object.fromEntries(all.flatMap(({ files = {} }) => Object.entries(files))),
    commands: all.flatMap(({ commands = [] }) => commands),
    laterCommands: all.flatMap(({ laterCommands = [] }) => laterCommands),
    settings: Object.fromEntries(all.flatMap(({ settings = {} }) => Object.entries(settings))),
  };
}
