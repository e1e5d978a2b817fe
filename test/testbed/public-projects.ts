/** Twelve unmodified public Compose projects, with mock images that have the same names as the real ones. */
import { cpSync, existsSync } from 'node:fs';
import path from 'node:path';
import { repoDir, type LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { installLimitedRuntime } from './limited-runtime.ts';
import { loadStandIns, standInNames } from './stand-in/images.ts';

interface Project {
  readonly dir: string;
  /** The Compose file named in the project's instructions. If omitted, the default file in the directory is used. */
  readonly file?: string;
  /** Other files from the project's repository, such as scripts, or a placeholder in a directory that must exist. */
  readonly scripts?: Readonly<Record<string, string>>;
}

const projects = {
  'uptime-kuma': { dir: 'uptime-kuma' },
  umami: { dir: 'umami' },
  linkwarden: { dir: 'linkwarden' },
  paperless: { dir: 'paperless-ngx', file: 'docker-compose.postgres-tika.yml' },
  nextcloud: { dir: 'nextcloud' },
  netbox: { dir: 'netbox', scripts: { 'configuration/extra.py': '# settings\n' } },
  dockprom: {
    dir: 'dockprom',
    scripts: { 'grafana/provisioning/dashboards/dashboard.yml': 'apiVersion: 1\n' },
  },
  penpot: { dir: 'penpot' },
  n8n: {
    dir: 'n8n',
    scripts: {
      'init-data.sh':
        'echo "$POSTGRES_NON_ROOT_USER:$POSTGRES_NON_ROOT_PASSWORD@$POSTGRES_DB" >>"$PGDATA/roles"\n',
    },
  },
  local: { dir: 'tempo/local' },
  'voting-app': {
    dir: 'voting-app',
    file: 'docker-compose.images.yml',
    scripts: {
      'healthchecks/redis.sh': '#!/bin/sh\nredis-cli ping | grep PONG\n',
      'healthchecks/postgres.sh': '#!/bin/sh\npg_isready -U postgres\n',
    },
  },
  zulip: { dir: 'zulip' },
} satisfies Record<string, Project>;

export type ProjectName = keyof typeof projects;
export const projectNames = Object.keys(projects) as readonly ProjectName[];

/**
 * The original Compose files are used if they exist next to the checkout. Otherwise the equivalent samples below are
 * used.
 */
const published = path.join(repoDir, '../shared/inputs/compose');
const samples: Partial<Record<ProjectName, string>> = {
  'uptime-kuma': `
services:
  uptime-kuma:
    image: louislam/uptime-kuma:2
    restart: unless-stopped
    ports: ["3001:3001"]
    volumes: ["./data:/app/data"]
`,
  umami: `
services:
  umami:
    image: ghcr.io/umami-software/umami:latest
    init: true
    restart: always
    ports: ["3000:3000"]
    environment: { DATABASE_URL: "postgresql://umami:umami@db:5432/umami", APP_SECRET: any }
    depends_on: { db: { condition: service_healthy } }
    healthcheck: { test: [CMD-SHELL, "curl http://localhost:3000/api/heartbeat"], interval: 5s, timeout: 5s, retries: 5 }
  db:
    image: postgres:15-alpine
    restart: always
    environment: { POSTGRES_USER: umami, POSTGRES_PASSWORD: umami, POSTGRES_DB: umami }
    volumes: ["umami-db-data:/var/lib/postgresql/data"]
    healthcheck: { test: [CMD-SHELL, "pg_isready -U $$POSTGRES_USER"], interval: 5s, timeout: 5s, retries: 5 }
volumes:
  umami-db-data:
`,
};

/** Returns the projects whose files are available. */
export const availableOf = (names: readonly ProjectName[]): readonly ProjectName[] =>
  names.filter((name) => samples[name] !== undefined || existsSync(sourceOf(name)));

const sourceOf = (name: ProjectName): string =>
  path.join(published, projects[name].dir.split('/')[0] ?? '');

/** Copies the projects' files and images to a host. */
export async function copyProjects(host: LocalHost, names: readonly ProjectName[]): Promise<void> {
  for (const name of names) {
    const { dir, scripts = {} }: Project = projects[name];
    const source = sourceOf(name);
    const target = `/root/${path.basename(source)}`;
    if (existsSync(source)) cpSync(source, `${host.rootPath}${target}`, { recursive: true });
    else host.writeFile(`${target}/compose.yaml`, samples[name] ?? '');
    for (const [file, text] of Object.entries(scripts))
      host.writeFile(`/root/${dir}/${file}`, text, 0o755);
  }
  const isPinned = names.includes('local');
  await loadStandIns(
    host,
    standInNames.filter((image) => isPinned || !image.includes('@')),
  );
}

/** Prepares Docker for the projects. Call this on every host that may run them, before `copyProjects`. */
export async function prepareEngine(host: LocalHost, names: readonly ProjectName[]): Promise<void> {
  const needsHighLimits = names.includes('dockprom') || names.includes('zulip');
  if (!needsHighLimits || !(await installLimitedRuntime(host))) return;
  await host.stopEngine();
  await host.startEngine();
}

/**
 * Returns the `cd` command for the project's directory, and the flags that select its Compose file as its instructions
 * do.
 */
export function projectLocation(name: ProjectName): {
  readonly cd: string;
  readonly flags: string;
} {
  const { dir, file }: Project = projects[name];
  return { cd: `cd /root/${dir}`, flags: file === undefined ? '' : `-f ${file}` };
}
