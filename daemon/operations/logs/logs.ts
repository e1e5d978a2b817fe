/**
 * `trellis logs`, `exec` and `shell` for instances on any host. Each host accesses only its own container engine, so
 * the host that receives a request looks up where the instance runs and forwards the call there, as one of the
 * `instance/…` operations.
 */
import { z } from 'zod';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { asClusterError, ClusterError, reasonOf, invalid, refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { findHost, runOn } from '../find-host.ts';
import { nodeOf } from '../operation.ts';
import { reachableInstances } from '../forks.ts';
import { hostNames } from '../../member/host-names.ts';
import { knownRuns } from '../../exclusive/jobs/runs.ts';
import {
  holdsRun,
  selectRun,
  sendSavedOutput,
  withoutStandbys,
  type SelectedRun,
} from './job-output.ts';
import { followLines } from './follow-lines.ts';
import { followSources, followRuns, needsLogin, type LogSource } from './follow-logs.ts';
import { assertFollowable, isByLine, sendPast, type LineOptions } from './log-lines.ts';
import { worldOf } from '../../health/state/lease-view.ts';
import { timeParam, parseTime } from '../time-param.ts';
import { findService, serviceNamed } from '../services/named-service.ts';
import type { Operation, OperationContext, StreamIo } from '../operation.ts';
import { displayedServiceRows } from '../../health/services/service-states.ts';
import type {
  ClientLine,
  Collected,
  ExecAnswer,
  FailedLog,
  LogsAnswer,
  OutputChunk,
} from '../../answers/wire.ts';
import type {
  ContainerRuntime,
  LogOptions,
  ExecSession,
} from '../../../plugins/container-runtime.ts';
import { containerCommands } from '../../commands/core/containers.ts';
import { runtimeOf } from '../images/image.ts';
import { isApprovalOn, reportBypass } from '../planning/approval.ts';
import { callOf } from '../../commands/call.ts';
import { noInput } from '../wire-lines.ts';
import { notFound } from '../../base/only-match.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import { definedFields } from '../../base/defined.ts';
import { refuseRemoved, selfHost } from '../../member/self.ts';
import { findProject } from '../projects/find-project.ts';

/** Maximum number of instances whose output is followed at once. */
const followedMax = 256;
const outputBytesMax = 64 << 10;
const lineFeed = 0x0a;

const times = { before: timeParam.optional(), after: timeParam.optional() };
/** `after` can have one time per 'HOST/INSTANCE', since each instance's last line has a different time. */
const serviceTimes = {
  ...times,
  after: z.union([timeParam, z.record(z.string().max(300), timeParam)]).optional(),
};

type ServiceLogsParams = ParamsOf<(typeof containerCommands)['service logs'], typeof serviceTimes>;
type ExecParams = Omit<ParamsOf<(typeof containerCommands)['instance exec']>, 'instance'>;

export const logsOperations: readonly Operation[] = [
  handle(containerCommands['service logs'], {
    params: serviceTimes,
    run: serviceLogs,
  }),
  handle(containerCommands.exec, serviceExec),
  handle(containerCommands['instance logs'], {
    params: times,
    run: async (context, given) => {
      assertFollowable(given);
      const { io, result } = ioOf(context);
      await localLogs(context, { instance: given.instance, options: given, io });
      return result();
    },
  }),
  handle(containerCommands['instance exec'], (context, given) =>
    localExec(context, given.instance, given),
  ),
];

interface InstanceSelector {
  readonly services: readonly string[];
  readonly host?: string | undefined;
  readonly instance?: string | undefined;
}

/**
 * Returns the instances that have a container on an online host, local ones first. With `isPast`, instances that
 * currently have no container are included.
 */
function liveInstancesOf(node: NodeApi, given: InstanceSelector, isPast = false): LogSource[] {
  const wanted = given.host === undefined ? null : findHost(node, given.host);
  const found = node
    .hosts()
    .filter((host) => isOnline(host) && host.id === (wanted ?? host).id)
    .flatMap((host) => selectedOn(node, host, given))
    .filter(({ fact }) => fact.containerId !== '' || isPast);
  const isSelf = ({ host }: LogSource) => Number(host.id === node.self.host);
  return found.toSorted((a, b) => isSelf(b) - isSelf(a));
}

function selectedOn(node: NodeApi, host: HostView, given: InstanceSelector): LogSource[] {
  const isSelected = ({ service, instance }: InstanceFact): boolean =>
    given.services.includes(service) && (given.instance ?? instance) === instance;
  return reachableInstances(node, host)
    .filter(isSelected)
    .map((fact) => ({ host, fact }));
}

/** Like `liveInstancesOf`, but throws NOT_FOUND if there are no instances. */
function findInstances(
  context: OperationContext,
  given: InstanceSelector,
  isPast = false,
): LogSource[] {
  const node = nodeOf(context);
  const found = liveInstancesOf(node, given, isPast);
  if (found.length > 0) return found;
  const [service = ''] = given.services;
  findService(node, service);
  refuseRemoved(node);
  const why = given.instance === undefined ? whyNoneRuns(context, service) : null;
  if (why !== null) throw new ClusterError('CONFLICT', why);
  const kind = given.instance === undefined ? 'running service' : 'instance';
  throw notFound(kind, given.instance ?? service, `trellis ps ${service}`);
}

/** Explains why no instance is running, with the same wording as `status`. Returns null if one may be about to start. */
function whyNoneRuns(
  context: OperationContext,
  service: string,
): { reason: string; todo: string } | null {
  const world = worldOf(nodeOf(context), context.leases);
  const row = displayedServiceRows(world).find(({ name }) => name === service);
  const todo = row?.todo ?? `run \`trellis ps ${service}\` for details`;
  if (row?.condition === 'done')
    return { reason: row.cause ?? `${service} is a job that has finished`, todo };
  if (row?.condition === 'stopped')
    return { reason: `${service} is stopped`, todo: `run \`trellis service start ${service}\`` };
  const cause = row?.cause ?? null;
  if (row?.condition === 'unknown' && cause !== null) return { reason: cause, todo };
  return cause === null ? null : { reason: `no instance of ${service} is running: ${cause}`, todo };
}

async function serviceLogs(
  context: OperationContext,
  asked: ServiceLogsParams,
): Promise<LogsAnswer> {
  const node = nodeOf(context, asked);
  const typed = withNamedInstance(node, asked);
  const { env: _, service: __, project: ___, before, after, host, instance, ...rest } = typed;
  const given: InstanceSelector = { services: selectedServices(node, typed), host, instance };
  // Resolve relative times once here, so that all hosts use the same timestamp.
  const exact = (text: string): string => parseTime(text, context.clock.wallMs()) ?? text;
  const options: LineOptions = before === undefined ? rest : { ...rest, before: exact(before) };
  const optionsOf = (one: LogSource): LineOptions => {
    const key = `${one.host.name}/${one.fact.instance}`;
    const since = typeof after === 'object' ? after[key] : after;
    return since === undefined ? options : { ...options, after: exact(since) };
  };
  const { follow } = options;
  assertFollowable(options);
  const isPast = !follow && (after !== undefined || isByLine(options));
  const isWhole =
    !follow && [before, after, options.sinceMs, host].every((one) => one === undefined);
  const meant = isWhole ? selectedJobRun(node, given, options.attempt) : null;
  if (meant !== null) return await runLogs(context, { given, meant, options });
  const all = findInstances(context, given, isPast).slice(0, followedMax);
  const found = follow || options.attempt === undefined ? all : withoutStandbys(all);
  const { io, result } = ioOf(context);
  await io.send({ instances: found.map(({ fact }) => fact.instance) });
  const failed = unreachableInstances(node, given, found);
  if (follow) {
    await followSources(
      context,
      given.services,
      () => liveInstancesOf(node, given).slice(0, followedMax),
      (one, since) => {
        const later = { ...options, tail: undefined, sinceMs: undefined, ...since };
        return readOne(context, one, since === null ? optionsOf(one) : later, io);
      },
    );
    return { ...result(), failed };
  }
  for (const one of found) {
    const reason = await readOne(context, one, optionsOf(one), io);
    if (reason !== null) failed.push({ instance: one.fact.instance, host: one.host.name, reason });
  }
  return { ...result(), failed };
}

/** Returns the requested job run, or null if the request is not for a single job or the run does not exist. */
function selectedJobRun(
  node: NodeApi,
  { services }: InstanceSelector,
  attempt?: number,
): SelectedRun | null {
  const job = services.length === 1 ? node.envView().services.get(services[0] ?? '') : undefined;
  return job?.run === undefined ? null : selectRun(knownRuns(node).get(job.id) ?? [], attempt);
}

/**
 * Sends a job run's output from the host where it ran. If the container is gone, sends the last lines that were saved
 * with the run's result.
 */
async function runLogs(
  context: OperationContext,
  { given, meant, options }: { given: InstanceSelector; meant: SelectedRun; options: LineOptions },
): Promise<LogsAnswer> {
  const node = nodeOf(context);
  const { run, attempt } = meant;
  const one = liveInstancesOf(node, given, true).find(({ host }) => host.id === run.host);
  const instance = one?.fact.instance ?? `${given.services[0]}-0`;
  const host = hostNames(node).get(run.host) ?? run.host.slice(0, 12);
  const { io, result } = ioOf(context);
  await io.send({ instances: [instance] });
  let hasOutput = false;
  if (one !== undefined) {
    const isThere = holdsRun(one, run) || run.state === 'running';
    // Select the output by run number if the run's container has since been recreated, because raw output is available
    // only from the current container.
    const isOfTry = options.attempt !== undefined || (!isThere && !isByLine(options));
    const send: StreamIo['send'] = (message) => {
      hasOutput = true;
      return io.send(message);
    };
    const asked = isOfTry ? { ...options, attempt } : options;
    const reason = await readOne(context, one, asked, { send, input: noInput });
    if (reason !== null) return { ...result(), failed: [{ instance, host, reason }] };
    if (isThere || hasOutput || options.tail === 0) return { ...result(), failed: [] };
  }
  const isHostSilent = node
    .hosts()
    .some(({ id, liveness }) => id === run.host && liveness === 'dead');
  const gone = await sendSavedOutput(run, { host, instance, isHostSilent, options, io });
  return { ...result(), failed: [gone] };
}

/**
 * Returns the requested services. Throws INVALID unless exactly one of `service` and `project` is given, and NOT_FOUND
 * for an unknown project.
 */
function selectedServices(
  node: NodeApi,
  { service, project }: Pick<ServiceLogsParams, 'service' | 'project'>,
): readonly string[] {
  if (service !== undefined && project === undefined) return [serviceNamed(node, service)];
  if (service === undefined && project !== undefined)
    return findProject(node, project).services.map(({ name }) => name);
  throw invalid('specify either a service or a project');
}

/** Lists the instances on dead hosts, except those that now run on another host. */
function unreachableInstances(
  node: NodeApi,
  given: InstanceSelector,
  found: readonly LogSource[],
): FailedLog[] {
  const there = new Set(found.map(({ fact }) => fact.instance));
  return node
    .hosts()
    .filter(({ liveness, name }) => liveness === 'dead' && (given.host ?? name) === name)
    .flatMap((host) => selectedOn(node, host, given))
    .filter(({ fact }) => fact.containerId !== '' && !there.has(fact.instance))
    .map(({ host, fact: { instance } }) => ({
      instance,
      host: host.name,
      reason: 'its host is dead',
    }));
}

/**
 * Reads one instance's output. Returns null, or the reason why the output is incomplete, so that one unreachable host
 * does not hide the output of the others.
 */
async function readOne(
  context: OperationContext,
  one: LogSource,
  options: LineOptions,
  io: StreamIo,
): Promise<string | null> {
  const { instance } = one.fact;
  const isHere = one.host.id === nodeOf(context).self.host;
  try {
    if (isHere) await localLogs(context, { instance, options, io });
    else {
      const call = callOf('instance/logs', { instance, ...options });
      await runOn(context, one.host, call, { send: (message) => io.send(message), input: noInput });
    }
    return null;
  } catch (error) {
    // An error on this host fails the whole request, unless a specific run of the container was requested, which this
    // host may simply not have.
    if (isHere && options.attempt === undefined) throw error;
    const isOlder = !isHere && asClusterError(error).code === 'USAGE';
    const reason = isOlder ? olderReleaseMessage : reasonOf(error);
    context.progress(`${instance} on ${one.host.name}: ${reason}`);
    if (options.follow && needsLogin(error)) throw error;
    // Do not retry a host with an older release, because it would reject the request again.
    return isOlder && options.follow ? null : reason;
  }
}

const olderReleaseMessage =
  'its release supports only raw log output; upgrade that host, or omit the options for lines, attempts and time ranges';

async function localLogs(
  context: OperationContext,
  job: { instance: string; options: LineOptions; io: StreamIo },
): Promise<void> {
  const { options, io } = job;
  const { follow, tail, sinceMs, timestamps } = options;
  const isPast = isByLine(options) && !follow;
  const { node, runtime, fact } = localInstance(context, job.instance, isPast);
  const host = selfHost(node).name;
  if (isByLine(options)) {
    const lines = { host, fact, runtime, options, io };
    return follow ? followLines(context, lines) : sendPast(context, lines);
  }
  const { signal } = context;
  const read = async (containerId: string, from: Partial<LogOptions>): Promise<void> => {
    const output = runtime.logs(containerId, { follow, timestamps, signal, ...from });
    const source = { host, instance: fact.instance };
    const unfinished = new Set<OutputChunk['stream']>();
    for await (const chunk of output) {
      if (chunk.bytes.at(-1) === lineFeed) unfinished.delete(chunk.stream);
      else if (chunk.bytes.length > 0) unfinished.add(chunk.stream);
      await sendChunk(io, source, chunk);
    }
    // End the run's last line, or the next run's first line would continue it.
    if (follow && !context.signal.aborted)
      for (const stream of unfinished)
        await sendChunk(io, source, { stream, bytes: Uint8Array.of(lineFeed) });
  };
  const fromMs = sinceMs === undefined ? undefined : context.clock.wallMs() - sinceMs;
  const asked = definedFields({ tail, sinceMs: fromMs });
  if (!follow) return await read(fact.containerId, asked);
  let isFirst = true;
  await followRuns(context, { fact, runtime }, async ({ containerId, startedAt, isAgain }) => {
    const since = isAgain && startedAt !== null ? { since: startedAt } : {};
    const from = isFirst ? asked : since;
    isFirst = false;
    await read(containerId, from);
  });
}

async function serviceExec(
  context: OperationContext,
  asked: ParamsOf<typeof containerCommands.exec>,
): Promise<ExecAnswer> {
  const node = nodeOf(context, asked);
  const typed = withNamedInstance(node, asked);
  const service = serviceNamed(node, typed.service);
  const running = findInstances(context, { ...typed, services: [service] }).filter(
    ({ fact }) => fact.state === 'running',
  );
  const one = running.find(({ fact }) => fact.health !== 'unhealthy') ?? running[0];
  if (one === undefined) {
    const todo = `run \`trellis ps ${service}\` for details`;
    const reason = `no instance of ${service} is running`;
    throw new ClusterError('CONFLICT', whyNoneRuns(context, service) ?? { reason, todo });
  }
  const { service: _, host: __, env: ___, instance: ____, ...options } = typed;
  const { instance } = one.fact;
  if (one.host.id === node.self.host) return localExec(context, instance, options);
  const call = callOf('instance/exec', { instance, ...options });
  try {
    return await runOn(context, one.host, call, context.io ?? undefined);
  } catch (error) {
    const isNew = (options.user ?? options.workdir ?? options.transfer) !== undefined;
    if (!isNew || asClusterError(error).code !== 'USAGE') throw error;
    if (options.transfer !== undefined)
      refuse(`${one.host.name} runs a release without \`cp\` and \`forward\``, 'upgrade that host');
    const reason = `${one.host.name} runs an older release that cannot set the user or working directory of a command`;
    const todo = 'upgrade that host, or omit --user and --workdir';
    throw new ClusterError('CONFLICT', { reason, todo }, error);
  }
}

async function localExec(
  context: OperationContext,
  instance: string,
  given: ExecParams,
): Promise<ExecAnswer> {
  const { node, runtime, fact } = localInstance(context, instance);
  if (isApprovalOn(node) && given.override !== true)
    throw new ClusterError('OVERRIDE_NEEDED', { env: node.env });
  reportBypass(context, `ran a command in ${instance}`);
  const { io, result } = ioOf(context);
  const session = await runtime.exec(fact.containerId, {
    command: given.cmd,
    transfer: given.transfer,
    isTty: given.isTty,
    env: Object.entries(given.environment).map(([name, value]) => `${name}=${value}`),
    ...definedFields({ user: given.user, workingDir: given.workdir }),
    signal: context.signal,
  });
  const { columns, rows } = given;
  if (given.isTty && columns !== undefined && rows !== undefined) {
    await session.resize(columns, rows).catch((error: unknown) => {
      // Ignore a failure to resize the terminal, because a short command may already have exited.
      context.log.debug('exec.not-resized', { reason: reasonOf(error) });
    });
  }
  const host = selfHost(node).name;
  // Do not wait for the input to close. The caller may keep it open, and further input is discarded.
  void passInput(context, io, session);
  for await (const chunk of session.output) await sendChunk(io, { host, instance }, chunk);
  return { exitCode: await session.exitCode(), host, instance, ...result() };
}

/** Forwards the caller's input until it ends. It is not an error if the command has already exited. */
async function passInput(
  context: OperationContext,
  io: StreamIo,
  session: ExecSession,
): Promise<void> {
  try {
    for await (const message of io.input) {
      const line = message as ClientLine;
      if (line.type === 'input') await session.write(Buffer.from(line.bytes, 'base64'));
      else if (line.type === 'end') session.end();
      else if (line.type === 'resize') await session.resize(line.columns, line.rows);
    }
    session.end();
  } catch (error) {
    context.log.debug('exec.input-ended', { reason: reasonOf(error) });
  }
}

/** Finds an instance on this host. With `isPast`, it is found even if it currently has no container. */
function localInstance(
  context: OperationContext,
  instance: string,
  isPast = false,
): { node: NodeApi; runtime: ContainerRuntime; fact: InstanceFact } {
  const node = nodeOf(context);
  const fact = reachableInstances(node, selfHost(node)).find(
    (one) => one.instance === instance && (one.containerId !== '' || isPast),
  );
  if (fact === undefined) throw notFound('instance', instance, 'trellis ps');
  return { node, runtime: runtimeOf(context), fact };
}

async function sendChunk(
  io: StreamIo,
  from: { host: string; instance: string },
  chunk: { stream: 'stdout' | 'stderr'; bytes: Uint8Array },
): Promise<void> {
  for (let at = 0; at < chunk.bytes.length; at += outputBytesMax) {
    const bytes = Buffer.from(chunk.bytes.subarray(at, at + outputBytesMax)).toString('base64');
    await io.send({ ...from, stream: chunk.stream, bytes } satisfies OutputChunk);
  }
}

const collectedMax = 10_000;

/**
 * Returns the message stream of a call. If the call is a plain POST without a stream, the newest messages are buffered
 * and returned in the response, with a count of those that were dropped.
 */
export function ioOf(context: OperationContext): {
  io: StreamIo;
  result: () => Collected;
} {
  if (context.io !== null) return { io: context.io, result: () => ({}) };
  const messages: unknown[] = [];
  let dropped = 0;
  const send = (message: unknown) => {
    messages.push(message);
    if (messages.length > collectedMax) {
      messages.shift();
      dropped++;
    }
    return Promise.resolve();
  };
  return { io: { send, input: noInput }, result: () => ({ messages, dropped }) };
}

/**
 * If `service` is really an instance name, returns the request with that instance and its service, because users copy
 * names such as 'site-0' from `trellis ps`. A service with that name takes precedence.
 */
function withNamedInstance<T extends Pick<ServiceLogsParams, 'service' | 'instance'>>(
  node: NodeApi,
  asked: T,
): T {
  const name = asked.service;
  if (name === undefined || asked.instance !== undefined) return asked;
  if (node.envView().services.has(serviceNamed(node, name))) return asked;
  const all = node.hosts().flatMap((host) => reachableInstances(node, host));
  const service = all.find(({ instance }) => instance === name)?.service;
  return service === undefined ? asked : { ...asked, service, instance: name };
}
