/**
 * Reads jobs from Compose files, which have no native syntax for them. A job is declared with `x-trellis: { run: … }`
 * or with the labels of a third-party scheduler. Labels that start a new container for each run are translated; other
 * labels produce a warning with an alternative.
 */
import { readSchedule, splitZone } from '../schedule/schedule.ts';
import type { FileNode } from '../file/file-tree.ts';
import { entryOf, itemsOf, textIn, scalarText, nodeAt } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';

const swarm = 'swarm.cronjob.';

/** Returns the job fields of a service, or null if it is not a job. */
export function jobOf(service: ServiceReading): DesiredFields | null {
  warnOfCommands(service);
  const job = fieldsOfJob(service);
  if (job !== null) warnOfConcurrentRuns(service);
  return job;
}

function fieldsOfJob(service: ServiceReading): DesiredFields | null {
  const declared = service.node(extensionKey);
  const run = textIn(declared, 'run');
  const timeZone = textIn(declared, 'timeZone');
  if (run !== undefined) {
    warnOfSixFields(service, run);
    return { run, restart: 'never', ...(timeZone === undefined ? {} : { timeZone }) };
  }
  const labels = schedulerLabels(service);
  const schedule = labels.get(`${swarm}schedule`);
  if (schedule === undefined || labels.get(`${swarm}enable`)?.toLowerCase() !== 'true') return null;
  const { run: times, ...zone } = splitZone(schedule);
  const read = readSchedule(times);
  if ('fault' in read) {
    const words = `${swarm}schedule ${read.fault}; the Trellis equivalent is \`${extensionKey}: { run: … }\``;
    service.error(service.at('deploy'), 'labels', words);
    return null;
  }
  return { run: read.text, restart: 'never', ...zone };
}

/**
 * Warns about a cron schedule with six fields. The first is then read as seconds, so one `*` too many turns the nightly
 * `0 3 * * *` into an hourly schedule.
 */
function warnOfSixFields(service: ServiceReading, run: string): void {
  const fields = splitZone(run).run.trim().split(/\s+/);
  const read = readSchedule(fields.join(' '));
  if (fields.length !== 6 || 'fault' in read || read.text !== fields.slice(1).join(' ')) return;
  const at = entryOf(service.node(extensionKey), 'run')?.at ?? service.at(extensionKey);
  const message = `has six fields, so the first is read as seconds and the schedule is \`${read.text}\`; write five fields to avoid ambiguity`;
  service.warn(at, extensionKey, `run ${message}`);
}

function warnOfConcurrentRuns(service: ServiceReading): void {
  const labels = schedulerLabels(service);
  const deploy = service.node('deploy');
  const at = service.at(deploy === undefined ? 'labels' : 'deploy');
  const alone = 'is ignored: a job runs as a single instance on one host';
  const replicas = labels.get(`${swarm}replicas`);
  if (Number(replicas) > 1) service.warn(at, 'labels', `${swarm}replicas=${replicas} ${alone}`);
  if (/^(false|f|0)$/i.test(labels.get(`${swarm}skip-running`) ?? ''))
    service.warn(
      at,
      'labels',
      `${swarm}skip-running=false is ignored: job runs never overlap, and a due run waits for the previous one to finish`,
    );
  if (textIn(deploy, 'mode') === 'global') service.warn(at, 'deploy.mode', `global ${alone}`);
  const count = textIn(deploy, 'replicas');
  if (Number(count) > 1) service.warn(at, 'deploy.replicas', `${count} ${alone}`);
}

/**
 * Whether an unparsed Compose service is a job, according to `x-trellis.run` or its swarm-cronjob labels. Such a
 * service may set zero replicas for swarm-cronjob's sake, which does not disable it.
 */
export function isJob(service: FileNode): boolean {
  const isRun = textIn(nodeAt(service, extensionKey), 'run') !== undefined;
  const all = [nodeAt(service, 'labels'), nodeAt(service, 'deploy', 'labels')];
  return isRun || all.some((labels) => labelsIn(labels).has(`${swarm}schedule`));
}

function schedulerLabels(service: ServiceReading): ReadonlyMap<string, string> {
  const deploy = service.deploy('labels');
  return new Map([...labelsIn(service.node('labels')), ...labelsIn(deploy)]);
}

export function labelsIn(node: FileNode | undefined): ReadonlyMap<string, string> {
  if (node?.kind === 'map')
    return new Map(node.entries.map(({ key, value }) => [key, scalarText(value) ?? '']));
  return new Map(
    itemsOf(node).map((item): [string, string] => {
      const [name = '', ...value] = (scalarText(item) ?? '').split('=');
      return [name.trim(), value.join('=')];
    }),
  );
}

/** Whether all labels are swarm-cronjob labels, which Trellis handles itself. */
export function areSchedulerLabels(labels: FileNode): boolean {
  const names = [...labelsIn(labels).keys()];
  return names.length > 0 && names.every((name) => name.startsWith(swarm));
}

/** Warns about Ofelia labels, which run a command in an existing container or in a new container with another image. */
function warnOfCommands(service: ServiceReading): void {
  // A project that runs Ofelia itself needs no replacement.
  if ([...service.project.images.values()].some((image) => /\bofelia\b/.test(image))) return;
  for (const [label, schedule] of schedulerLabels(service)) {
    const [, kind, name] = /^ofelia\.(job-[a-z-]+)\.([^.]+)\.schedule$/.exec(label) ?? [];
    if (kind === undefined || name === undefined) continue;
    const read = readSchedule(schedule);
    const run = 'fault' in read ? '0 3 * * *' : read.text;
    const image = kind === 'job-exec' ? "this service's image and volumes" : 'its image';
    const words = `ofelia.${kind}.${name} will not run: define it as a separate service with ${image}, its command, and \`${extensionKey}: { run: '${run}' }\``;
    service.fieldWarning('labels', words);
  }
}
