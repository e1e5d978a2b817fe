/**
 * Reads `deploy.replicas`, `deploy.mode`, `scale` and `x-trellis.spread`, which control the number and placement of
 * instances. A project runs on one host. A service that does not depend on that host can spread its instances over the
 * hosts of the role. Otherwise each extra replica becomes a separate service on the project's host.
 */
import type { FileNode } from '../file/file-tree.ts';
import { perHostMax } from '../kinds/count.ts';
import { countField, passedFields } from './extension.ts';
import { areSchedulerLabels, isJob, jobOf } from './jobs.ts';
import { entryOf, itemsOf, textIn, scalarText, nodeAt } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import { pinReason, sharedWriteOf, type ProjectServices } from './pinning.ts';
import type { DesiredFields, Named, ServiceReading } from './reading.ts';
import { withoutWriting } from './written-files.ts';

/** The maximum number of replicas that run together on the project's host. */
const colocatedReplicasMax = 32;

const warned = ['endpoint_mode', 'labels'] as const;
export const deployFields = [
  'mode',
  'placement',
  'replicas',
  'resources',
  'restart_policy',
  'rollback_config',
  'update_config',
  ...warned,
] as const;

/**
 * Expands a Compose service into one or more cluster services according to its replica count. `fields` is the
 * configuration of one instance, and `all` has that of every service in the project.
 */
export function expandReplicas(
  service: ServiceReading,
  fields: DesiredFields,
  all: ProjectServices,
): readonly Named[] {
  checkDeploy(service);
  const isGlobal = modeOf(service) === 'global';
  const spread = spreadOf(service);
  const whole = { ...fields, ...placementOf(service) };
  const name = service.service;
  const job = jobOf(service);
  if (job !== null) return [[name, { follows: service.project.name, ...whole, ...job }]];
  const count = isGlobal ? 1 : countOf(service);
  if (count === 0) return [[name, { ...withoutData(whole), count: { perRole: 0 } }]];
  const follower = { follows: service.project.name, ...whole };
  if (!isGlobal && count === 1 && spread !== true) {
    warnOfOrder(service, all);
    return [[name, follower]];
  }
  const tie =
    spread === false
      ? 'is restricted to one host by `spread: false`'
      : (pinReason(name, all) ?? (spread === true ? null : sharedWriteOf(fields)));
  if (tie === null) {
    const { imageVolumes: _data, ...free } = withoutWriting(service, whole);
    const spreading = isGlobal ? { perHost: 1 } : { perRole: count, ...mostPerHost(service) };
    return [[name, { ...free, count: spreading }]];
  }
  const counted = countField(service);
  if (counted !== undefined) {
    const words = `needs a service that can run on any host, but it ${tie}`;
    service.error(service.at(extensionKey), `${extensionKey}.${counted}`, words);
    return [[name, whole]];
  }
  const refusal =
    isGlobal || count === 1 ? 'cannot run on every host' : colocationError(count, fields);
  if (refusal !== null) {
    const field = isGlobal ? 'deploy.mode' : count === 1 ? extensionKey : 'deploy.replicas';
    const at = service.at(service.node('deploy') === undefined ? 'scale' : 'deploy');
    const todo = isGlobal
      ? 'remove `mode: global` to run one instance'
      : count === 1
        ? 'remove `spread`'
        : 'run fewer replicas, or publish the port on a proxy in front of them';
    service.error(at, field, `${refusal}: it ${tie}; ${todo}`);
    return [[name, follower]];
  }
  const further = Array.from({ length: count - 1 }, (_, i) => `${name}-${i + 2}`);
  return [name, ...further].map((one) => [one, follower]);
}

/**
 * Warns that `start-first` has no effect on a single-instance service of a project, whose old container stops before
 * the new one starts.
 */
function warnOfOrder(service: ServiceReading, all: ProjectServices): void {
  const order = entryOf(service.deploy('update_config'), 'order');
  if (order === undefined || scalarText(order.value) !== 'start-first') return;
  const tie = pinReason(service.service, all);
  const why =
    tie === null
      ? `the service runs as a single instance on the project's host; set \`${extensionKey}: { spread: true }\` to start the new container first`
      : `it ${tie}`;
  service.warn(order.at, 'deploy.update_config.order', `cannot be honored: ${why}`);
}

function mostPerHost(service: ServiceReading): DesiredFields {
  const placement = service.deploy('placement');
  const max = Number(textIn(placement, perNode) ?? 0);
  return max > 0 ? { perHost: { min: 0, max: Math.min(max, perHostMax) } } : {};
}

/** Explains why this many replicas cannot all run on the project's host, or returns null if they can. */
function colocationError(count: number, { ports = [] }: DesiredFields): string | null {
  if (count > colocatedReplicasMax)
    return `must be at most ${colocatedReplicasMax} when all replicas run on one host`;
  const isPublished = (ports as readonly DesiredFields[]).some(({ host }) => host !== undefined);
  return isPublished
    ? `is ${count}, but only one replica can publish a port, and all must run on one host`
    : null;
}

export function isScaledToZero(service: FileNode): boolean {
  if (isJob(service)) return false;
  const replicas = textIn(nodeAt(service, 'deploy'), 'replicas');
  return (replicas ?? textIn(service, 'scale')) === '0';
}

/** Expands dependencies so that a service waits for all replicas of each service it depends on. */
export function waitingForAll(copies: readonly (readonly Named[])[]): readonly Named[] {
  const others = new Map(
    copies.flatMap(([first, ...more]) =>
      first === undefined || more.length === 0 ? [] : [[first[0], more.map(([name]) => name)]],
    ),
  );
  if (others.size === 0) return copies.flat();
  return copies.flat().map(([name, fields]): Named => {
    const waitFor = Object.entries((fields['waitFor'] ?? {}) as Record<string, string>).flatMap(
      ([target, progress]) =>
        [target, ...(others.get(target) ?? [])].map((one) => [one, progress] as const),
    );
    return [
      name,
      waitFor.length === 0 ? fields : { ...fields, waitFor: Object.fromEntries(waitFor) },
    ];
  });
}

const perNode = 'max_replicas_per_node';

function checkDeploy(service: ServiceReading): void {
  const deploy = service.node('deploy');
  if (deploy === undefined) return;
  const fields = service.fieldsIn(deploy, 'deploy', deployFields, service.project.fieldNames);
  for (const name of warned) {
    const entry = fields?.get(name);
    if (entry !== undefined && !(name === 'labels' && areSchedulerLabels(entry.value)))
      service.warn(entry.at, `deploy.${name}`, 'has no effect in Trellis and is ignored');
  }
}

function modeOf(service: ServiceReading): string {
  const mode = entryOf(service.node('deploy'), 'mode');
  const text = scalarText(mode?.value) ?? 'replicated';
  if (mode !== undefined && !['global', 'replicated'].includes(text))
    service.unsupported(
      mode.at,
      'deploy.mode',
      text,
      'remove it; use `restart: on-failure` for a process that runs to completion',
    );
  return text;
}

function countOf(service: ServiceReading): number {
  const replicas = entryOf(service.node('deploy'), 'replicas');
  const text = scalarText(replicas?.value) ?? service.text('scale');
  if (text === undefined) return 1;
  if (/^\d{1,4}$/.test(text)) return Number(text);
  const field = replicas === undefined ? 'scale' : 'deploy.replicas';
  service.error(replicas?.at ?? service.at('scale'), field, 'must be an integer from 0 to 9999');
  return 1;
}

/** Reads `x-trellis.spread`. Returns undefined if it is not set, in which case Trellis decides. */
function spreadOf(service: ServiceReading): boolean | undefined {
  const declared = service.node(extensionKey);
  if (declared === undefined) return undefined;
  const known = ['allow', 'carries', 'keeps', 'run', 'spread', 'timeZone', ...passedFields];
  service.fieldsIn(declared, extensionKey, known);
  const text = textIn(declared, 'spread');
  const counted = countField(service);
  if (counted !== undefined && text === 'false')
    service.error(
      declared,
      `${extensionKey}.${counted}`,
      'cannot be combined with `spread: false`',
    );
  if (text === undefined) return counted === undefined ? undefined : true;
  if (!['true', 'false'].includes(text))
    service.error(declared, `${extensionKey}.spread`, 'must be true or false');
  return text === 'true';
}

/** Removes the mounts, ports and dependencies of a service with zero replicas, so that it reserves nothing. */
function withoutData(fields: DesiredFields): DesiredFields {
  const needed = ['mounts', 'imageVolumes', 'keeps', 'ports', 'waitFor', 'restartWith'];
  const isKept = ([name, value]: readonly [string, unknown]): boolean =>
    !needed.includes(name) && !(typeof value === 'string' && value.startsWith('with:'));
  return Object.fromEntries(Object.entries(fields).filter(isKept));
}

/** Converts placement constraints such as `node.labels.disk == ssd` to host metadata filters. */
function placementOf(service: ServiceReading): DesiredFields {
  const placement = service.deploy('placement');
  if (placement === undefined) return {};
  service.fieldsIn(placement, 'deploy.placement', ['constraints', 'preferences', perNode]);
  const where: Record<string, string> = {};
  for (const item of itemsOf(nodeAt(placement, 'constraints'))) {
    const text = scalarText(item) ?? '';
    const [, label, value] = /^node\.labels\.(\S+?)\s*==\s*(.+)$/.exec(text) ?? [];
    if (label !== undefined && value !== undefined) where[label] = value.trim();
    else if (!/^node\.platform\.os\s*==\s*linux$/.test(text))
      service.warn(
        item,
        'deploy.placement',
        `${text} is ignored: hosts are selected by \`--role\` and by node.labels constraints, which match metadata from \`trellis host set\``,
      );
  }
  return Object.keys(where).length === 0 ? {} : { placement: { where } };
}
