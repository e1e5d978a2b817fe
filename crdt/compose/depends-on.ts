/** Reads `depends_on` and `links`, which define the services to start first and the state they must reach. */
import { join, type FileNode, type Place } from '../file/file-tree.ts';
import { textIn, nodeAt } from './nodes.ts';
import { unlessEmpty, type DesiredFields, type ServiceReading } from './reading.ts';
import { checkIn } from './health.ts';
import { extensionKey } from './parse-file.ts';

const conditions: Readonly<Record<string, string>> = {
  service_started: 'started',
  service_healthy: 'healthy',
  service_completed_successfully: 'done',
};

export function orderOf(service: ServiceReading): DesiredFields {
  const { services, idle, off } = service.project;
  const node = service.node('depends_on');
  const waitFor: Record<string, string> = {};
  const restartWith: string[] = [];
  const declared = node === undefined ? [] : dependencies(service, node);
  const all = [...linked(service), ...declared];
  for (const { name, at, condition, isRequired, restarts } of all) {
    const target = services.get(name);
    const profiles = idle.get(name);
    if (condition === 'healthy') warnOfNoCheck(service, name, at);
    // Ignore dependencies on services that have zero replicas.
    if (off.has(name)) continue;
    if (target !== undefined && restarts) restartWith.push(target);
    if (target !== undefined) waitFor[target] = condition;
    else if (!isRequired)
      service.warn(at, 'depends_on', `refers to ${name}, which will not be started`);
    else if (profiles === undefined)
      service.error(at, 'depends_on', `refers to unknown service ${name}`);
    else
      service.error(
        at,
        'depends_on',
        `refers to ${name}, which is only enabled with \`--profile ${profiles[0]}\``,
      );
  }
  return { waitFor: unlessEmpty(waitFor), restartWith: unlessEmpty(restartWith.toSorted()) };
}

/**
 * Warns when a service waits for a healthy dependency that has no health check. Docker Compose fails in this case after
 * creating the containers.
 */
function warnOfNoCheck(service: ServiceReading, name: string, at: Dependency['at']): void {
  const { active, images, imageChecks, checkedImages } = service.project;
  const other = active.find(({ key }) => key === name)?.value;
  const check = checkIn(nodeAt(other, 'healthcheck'));
  if (other === undefined || check === 'own' || nodeAt(other, extensionKey, 'health')) return;
  const image = check === 'image' ? (images.get(name) ?? '') : '';
  if (image !== '') checkedImages.add(image);
  const isChecked = image === '' ? false : imageChecks.get(image);
  if (isChecked === true) return;
  const unless = isChecked === undefined ? ' (unless its image defines one)' : '';
  service.warn(
    at,
    'depends_on',
    `waits for ${name} to be healthy, but that service has no health check${unless}: it counts as healthy as soon as it is running`,
  );
}

interface Dependency {
  readonly name: string;
  readonly at: Place;
  readonly condition: string;
  readonly isRequired: boolean;
  readonly restarts: boolean;
}

/**
 * Treats `links` as start dependencies. Services can reach each other without links, and a link alias is visible to the
 * entire network.
 */
function linked(service: ServiceReading): Dependency[] {
  const node = service.node('links');
  if (node === undefined) return [];
  return (service.texts('links') ?? []).map((text) => {
    const [name = '', alias = name] = text.split(':');
    const names = service.project.links.get(name) ?? [];
    if (alias !== name && !names.includes(alias))
      service.error(
        node,
        'links',
        `cannot use alias ${alias} for ${name}: another service already has that name`,
      );
    return started(name, node);
  });
}

function started(name: string, at: Place): Dependency {
  return { name, at, condition: 'started', isRequired: true, restarts: false };
}

function dependencies(service: ServiceReading, node: FileNode): Dependency[] {
  if (node.kind !== 'map')
    return (service.texts('depends_on') ?? []).map((name) => started(name, node));
  return node.entries.map(({ key, at, value }) => {
    service.fieldsIn(value, join('depends_on', key), ['condition', 'required', 'restart']);
    const of = (field: string): string | undefined => textIn(value, field);
    const word = of('condition') ?? 'service_started';
    const condition = Object.hasOwn(conditions, word) ? conditions[word] : undefined;
    if (condition === undefined)
      service.error(
        value,
        join('depends_on', key),
        `condition must be one of ${Object.keys(conditions).join(', ')}`,
      );
    const isRequired = of('required') !== 'false';
    const restarts = of('restart') === 'true';
    return { name: key, at, condition: condition ?? 'started', isRequired, restarts };
  });
}
