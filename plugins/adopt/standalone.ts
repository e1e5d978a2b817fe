/** Describes a directory from which Docker Compose runs a project without Trellis. No side effects. */
import { escapeDollars } from '../../crdt/compose/export/data.ts';
import { composeYaml, exportContext } from '../../crdt/compose/export/project.ts';
import { composeService } from '../../crdt/compose/export/service.ts';
import { mountPathOf, type SecretMount } from '../../crdt/files/secrets.ts';
import type { Service } from '../../crdt/objects.ts';
import { storedDirectories, storedMounts } from './mounts.ts';
import { unlessEmpty } from '../../crdt/compose/reading.ts';

export interface Standalone {
  readonly compose: string;
  /** The secret of each variable in `.env`. */
  readonly variables: ReadonlyMap<string, string>;
  /** The hash of an archive, or a secret, for each mounted path. */
  readonly files: ReadonlyMap<string, string | SecretMount>;
  /** The mounted paths in the copy of the storage, such as 'data/volumes/db'. */
  readonly dataPaths: readonly string[];
  readonly notes: readonly string[];
}

/** The settings under `x-trellis` whose loss changes what a service does or who can reach it. */
const reportedSettings = ['allow', 'env', 'health', 'run'];

/** `declared` has the volumes that each service's image declares. */
export function standalone(
  project: string,
  services: readonly Service[],
  declared: ReadonlyMap<string, readonly string[]>,
): Standalone {
  const context = exportContext({ project, services });
  const [files, notes] = [new Map<string, string | SecretMount>(), [] as string[]];
  const dataPaths: string[] = [];
  const entries = services.map((service) => {
    const { name, keeps = {}, carries = {}, secrets = [] } = service;
    const stored = [
      ...storedDirectories(service, declared.get(name) ?? []),
      ...storedMounts(keeps),
    ];
    dataPaths.push(...stored.map(({ source }) => `data/${source}`));
    const mounts = stored.map(
      ({ source, target, isReadOnly }) => `./data/${source}:${target}${isReadOnly ? ':ro' : ''}`,
    );
    for (const [target, content] of [
      ...Object.entries(carries),
      ...secrets.map((one) => [mountPathOf(one), one] as const),
    ]) {
      if (target in keeps) continue;
      const path = `config/${files.size + 1}-${target.split('/').at(-1)}`;
      files.set(path, content);
      mounts.push(`./${path}:${target}:ro`);
    }
    const {
      deploy: _deploy,
      'x-trellis': own = {},
      volumes = [],
      ...fields
    } = composeService({ ...service, mounts: {}, secrets: [] }, context, 1);
    const lost = reportedSettings.filter((key) => key in (own as object));
    if (lost.length > 0) notes.push(`${name} loses its x-trellis settings: ${lost.join(', ')}`);
    if ((service.count.perRole?.min ?? 2) > 1) notes.push(`${name} gets one container`);
    const isManual =
      service.count.perRole?.max === 0 || (service.run !== undefined && service.run !== 'once');
    const all = [...mounts.map(escapeDollars), ...(volumes as unknown[])];
    return [
      context.keyOf(name),
      { ...fields, volumes: unlessEmpty(all), ...(isManual && { profiles: ['manual'] }) },
    ] as const;
  });
  // A shared network does not exist in Docker under its own name, so the file creates it.
  const networks = [...context.networks].map(
    ([key, { external, ...fields }]) =>
      [key, external ? { ...fields, name: key } : fields] as const,
  );
  const compose = composeYaml({
    name: project,
    services: Object.fromEntries(entries),
    networks: unlessEmpty(Object.fromEntries(networks)),
    volumes: unlessEmpty(Object.fromEntries(context.volumes)),
  });
  if (compose.includes('x-secret='))
    notes.push('replace x-secret in compose.yaml with the options and password of its file server');
  return { compose, variables: context.variables, files, dataPaths, notes };
}

export function envLine(name: string, value: string): string {
  const escaped = value
    .replaceAll(/["\\]/g, String.raw`\$&`)
    .replaceAll('\n', String.raw`\n`)
    .replaceAll('\r', String.raw`\r`);
  return `${name}="${escapeDollars(escaped)}"\n`;
}
