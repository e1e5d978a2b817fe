/** Locates the files that the engine's json-file driver writes for this host's containers. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Engine } from '../engine/engine.ts';
import type { Observer } from '../status/observe.ts';
import { label } from '../labels.ts';

export interface ContainerLogFile {
  readonly id: string;
  readonly service: string;
  readonly instance: string;
  readonly path: string;
  readonly isRunning: boolean;
  /** Whether the container is stopped and waits for secrets, which therefore cannot be masked in its output. */
  readonly lacksSecrets: boolean;
}

/** `hiddenDir` is the engine's directory of containers, if this process cannot read it. */
export type ContainerLogFiles = readonly ContainerLogFile[] | { readonly hiddenDir: string };

export function logFilesOf(engine: Engine, observer: Observer): ContainerLogFiles | null {
  const containers = observer.containers();
  if (containers === null) return null;
  if (containers.length === 0) return [];
  if (engine.dataDir === null) return null;
  const dir = join(engine.dataDir, 'containers');
  if (!existsSync(`${dir}/.`)) return { hiddenDir: dir };
  const { instances } = observer.fact();
  const waiting = instances.filter(({ missingSecrets = [] }) => missingSecrets.length > 0);
  return containers.map(({ id, labels, isRunning }) => ({
    id,
    service: labels[label.service] ?? '',
    instance: labels[label.instance] ?? '',
    path: `${dir}/${id}/${id}-json.log`,
    isRunning,
    lacksSecrets: !isRunning && waiting.some(({ containerId }) => containerId === id),
  }));
}
