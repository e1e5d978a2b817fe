/** The Compose projects that the explorer deploys. Each has a database that appends every write to one file. */
import { stringify } from 'yaml';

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
export type Feature = (typeof features)[number];

export interface Project {
  readonly name: 'shop' | 'blog';
  readonly features: readonly Feature[];
}

/** With a registry in its name, `apply` does not push the image. Every host has it or pulls it. */
export const image = '127.0.0.1:5000/writer:1';
export const dataPath = '/data';
export const firstPassword = 'not a secret';
export const logName = 'writes';
/** A file that tells the database on which host it runs. */
export const hostFile = '/etc/hostname';

export function portOf({ name }: Project): number {
  return name === 'shop' ? 8090 : 8091;
}

export function composePath({ name }: Pick<Project, 'name'>): string {
  return `/root/${name}/compose.yaml`;
}

/** Returns a project's files by their paths. `settings` are added to `x-trellis`. */
export function filesOf(project: Project, settings: object = {}): Readonly<Record<string, string>> {
  const { name } = project;
  const has = (feature: Feature): boolean => project.features.includes(feature);
  const common = { image, restart: 'unless-stopped', stop_grace_period: '3s' };
  const db = {
    ...common,
    environment: { PROJECT: name },
    ports: [`${portOf(project)}:80`],
    volumes: [
      `data:${dataPath}`,
      `${hostFile}:/host:ro`,
      ...(has('imported') ? [`/srv/${name}-media:/media`] : []),
    ],
    ...(has('secret') && { secrets: ['password'] }),
    ...(has('shared-network') && { networks: ['default', 'shared'] }),
  };
  const web = {
    ...common,
    ...(has('replicas') && { deploy: { replicas: 2 } }),
    ...(has('dependency') && { depends_on: { db: { condition: 'service_healthy' } } }),
    ...(has('second-volume') && { volumes: ['uploads:/uploads'] }),
    ...(has('site') && { expose: [80] }),
  };
  const proxy = { ...common, depends_on: { web: { condition: 'service_started', restart: true } } };
  const hasWeb = project.features.some(
    (one) => !['secret', 'shared-network', 'imported'].includes(one),
  );
  const compose = {
    services: { db, ...(hasWeb && { web }), ...(has('proxy') && { proxy }) },
    ...(has('shared-network') && { networks: { shared: { name: 'shared' } } }),
    volumes: { data: null, ...(has('second-volume') && { uploads: null }) },
    ...(has('secret') && { secrets: { password: { file: './password' } } }),
    'x-trellis': {
      ...settings,
      paths: { [hostFile]: 'local' },
      ...(has('site') && {
        sites: { [`:${portOf(project) + 100}`]: { service: 'web', port: 80 } },
      }),
    },
  };
  return {
    [composePath(project)]: stringify(compose),
    [`/root/${name}/password`]: firstPassword,
    ...(has('imported') && { [`/srv/${name}-media/photo`]: 'photo' }),
  };
}
