/** The Compose projects that the explorer deploys. Each has a database that appends every write to one file. */
import { stringify } from 'yaml';
import { databaseOf, isSpread, markerOf, volumeOf, type Edit } from './edits.ts';

export const features = [
  'replicas',
  'dependency',
  'secret',
  'site',
  'second-volume',
  'proxy',
  'shared-network',
  'imported',
] as const;
/** The features that only simulated hosts have. The first three replace the named volume of the database. */
export const workloads = ['writable-file', 'image-volume', 'no-volume', 'migration'] as const;
/**
 * The features that tie projects together.
 * - `shared-domain`: `shop` has `domain`, and any other project a path of it.
 * - `uses-shop`: the project joins the network of `shop`, and keeps data in that database too.
 */
export const ties = ['shared-domain', 'uses-shop'] as const;
export const allFeatures = [...features, ...workloads, ...ties] as const;
export type Feature = (typeof allFeatures)[number];

export const projectNames = ['shop', 'blog', 'wiki'] as const;
export const domain = 'example.test';

export interface Project {
  readonly name: (typeof projectNames)[number];
  readonly features: readonly Feature[];
}

/** With a registry in its name, `apply` does not push the image. Every host has it or pulls it. */
export const image = '127.0.0.1:5000/writer:1';
/** It declares `dataPath` as a volume, or `movedDataPath` in a build with the edit `moved-volume`. */
export const volumeImage = '127.0.0.1:5000/volume-writer:1';
export const dataPath = '/data';
export const movedDataPath = '/moved';
export const firstPassword = 'not a secret';
export const logName = 'writes';
/** A file that tells the database on which host it runs. */
export const hostFile = '/etc/hostname';

/** Without TLS, no host orders a certificate. */
export const webSite = { service: 'web', port: 80, tls: 'off' };

const webFeatures: readonly Feature[] = [
  'replicas',
  'dependency',
  'site',
  'second-volume',
  'proxy',
  'migration',
  'shared-domain',
  'uses-shop',
];

export function portOf({ name }: Project): number {
  return 8090 + projectNames.indexOf(name);
}

export function composePath({ name }: Pick<Project, 'name'>): string {
  return `/root/${name}/compose.yaml`;
}

/** Returns a project's files by their paths. `settings` are added to `x-trellis`. */
export function filesOf(
  project: Project,
  settings: object = {},
  edits: readonly Edit[] = [],
): Readonly<Record<string, string>> {
  const { name } = project;
  const has = (feature: Feature): boolean => project.features.includes(feature);
  const common = { image, restart: 'unless-stopped', stop_grace_period: '3s' };
  const [database, volume] = [databaseOf(edits), volumeOf(project, edits)];
  const version = Object.fromEntries(edits.map((edit) => [markerOf(edit), 'yes']));
  const db = {
    ...common,
    ...(has('image-volume') && { image: volumeImage }),
    ...(isSpread(project, edits) && { 'x-trellis': { spread: true } }),
    environment: {
      PROJECT: name,
      ...version,
      ...(edits.includes('failing') && { EXIT_AFTER: '0' }),
    },
    ports: [`${portOf(project)}:80`],
    volumes: [
      ...(volume === null ? [] : [`${volume}:${dataPath}`]),
      ...(has('writable-file') ? [`./${logName}:${dataPath}/${logName}`] : []),
      `${hostFile}:/host:ro`,
      ...(has('imported') ? [`/srv/${name}-media:/media`] : []),
    ],
    ...(has('secret') && { secrets: ['password'] }),
    ...(has('shared-network') && { networks: ['default', 'shared'] }),
  };
  const web = {
    ...common,
    ...(has('replicas') && { deploy: { replicas: 2 } }),
    ...((has('dependency') || has('migration')) && {
      depends_on: {
        ...(has('dependency') && { [database]: { condition: 'service_healthy' } }),
        ...(has('migration') && { migrate: { condition: 'service_completed_successfully' } }),
      },
    }),
    ...(has('second-volume') && { volumes: ['uploads:/uploads'] }),
    ...((has('site') || has('shared-domain')) && { expose: [80] }),
    ...(has('uses-shop') && { networks: ['default', 'shop'] }),
  };
  const proxy = { ...common, depends_on: { web: { condition: 'service_started', restart: true } } };
  const migrate = {
    image,
    restart: 'no',
    environment: {
      ...version,
      EXIT_AFTER: '1',
      EXIT_CODE: edits.includes('failing-migration') ? '3' : '0',
    },
    depends_on: [database],
  };
  const hasWeb = webFeatures.some(has) && !edits.includes('removed-services');
  const networks = {
    ...(has('shared-network') && { shared: { name: 'shared' } }),
    ...(has('uses-shop') && { shop: { name: 'shop_default', external: true } }),
  };
  const sites = {
    ...(has('site') && { [`:${portOf(project) + 100}`]: { service: 'web', port: 80 } }),
    ...(has('shared-domain') && { [name === 'shop' ? domain : `${domain}/${name}`]: webSite }),
  };
  const compose = {
    services: {
      [database]: db,
      ...(hasWeb && { web }),
      ...(hasWeb && has('proxy') && { proxy }),
      ...(hasWeb && has('migration') && { migrate }),
      ...(edits.includes('crashing') && {
        worker: { ...common, environment: { EXIT_AFTER: '15' } },
      }),
    },
    ...(Object.keys(networks).length > 0 && { networks }),
    volumes: {
      ...(volume !== null && { [volume]: null }),
      ...(has('second-volume') && { uploads: null }),
    },
    ...(has('secret') && { secrets: { password: { file: './password' } } }),
    'x-trellis': {
      ...settings,
      ...(edits.includes('one-standby') && { copies: 1 }),
      ...(edits.includes('all-standbys') && { copies: 'all' }),
      ...(edits.includes('no-standbys') && { copies: 0 }),
      paths: { [hostFile]: 'local' },
      ...(hasWeb && Object.keys(sites).length > 0 && { sites }),
    },
  };
  return {
    [composePath(project)]: stringify(compose),
    [`/root/${name}/password`]: firstPassword,
    ...(has('writable-file') && {
      [`/root/${name}/${logName}`]: edits.includes('changed-file') ? 'second\n' : 'first\n',
    }),
    ...(has('imported') && { [`/srv/${name}-media/photo`]: 'photo' }),
  };
}
