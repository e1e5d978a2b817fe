/**
 * The operations behind `trellis ps` and the `trellis service` commands that show, scale, start, stop and update
 * services.
 */
import { hideInObject } from '../../../crdt/file/redaction.ts';
import { z } from 'zod';
import { compareText } from '../../../crdt/codec.ts';
import type { Range, Service } from '../../../crdt/objects.ts';
import { perHostMax, perRoleMax } from '../../../crdt/kinds/count.ts';
import { ClusterError } from '../../base/errors.ts';
import { hostNames } from '../../member/host-names.ts';
import type { ServiceDetails } from '../../answers/service.ts';
import { handle } from '../handle.ts';
import { memberOf, nodeOf, type Operation } from '../operation.ts';
import { instanceRows } from '../../health/state/host-rows.ts';
import { withoutRuns, jobsOf } from '../jobs/job-rows.ts';
import { guardedServices, worldOf, type LeaseWorld } from '../../health/state/lease-view.ts';
import { latestRollouts, activeRollouts } from '../../health/services/rollout-progress.ts';
import { findService, serviceName, serviceNamed } from './named-service.ts';
import { changeServices, workPuts } from './service-change.ts';
import { scalingOf } from './scale.ts';
import {
  displayedServiceRows,
  serviceStates,
  withServiceState,
} from '../../health/services/service-states.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { findHost } from '../find-host.ts';
import { allAwaitedFiles } from '../../health/services/awaited-files.ts';
import { editOfObjects } from '../desired/compare-file.ts';
import { deploy } from '../desired/run-apply.ts';
import { asPlanned } from '../desired/file-edits.ts';
import { notFound } from '../../base/only-match.ts';
import { findProject } from '../projects/find-project.ts';

/** The environment variables to set. A null value removes the variable. */
const variablesParam = z
  .record(z.string().min(1).max(200), z.string().max(65_536).nullable())
  .default({});

export const serviceOperations: readonly Operation[] = [
  handle(serviceCommands['service ls'], (context, given) => {
    const node = memberOf(context, given);
    return [...displayedServiceRows(worldOf(node, context.leases))];
  }),
  handle(serviceCommands['service show'], (context, given) => {
    const node = memberOf(context, given);
    const world = worldOf(node, context.leases);
    const service = findService(node, given.service);
    const job = jobsOf(node, context.clock.wallMs()).find((one) => one.name === service.name);
    const spec = context.isViewer === true ? hideInObject('service', service) : service;
    return { ...details(world, service), spec, ...(job && { job: withoutRuns(job) }) };
  }),
  handle(serviceCommands['service scale'], {
    params: { count: z.union([z.string().max(20), z.int().min(0).max(perRoleMax)]) },
    run: async (context, given) => {
      const { perHost } = given;
      const range = rangeOf(String(given.count), perHost ? perHostMax : perRoleMax);
      const service = findService(nodeOf(context, given), given.service);
      const { puts, warnings } = await scalingOf(context, service, { range, perHost });
      const message = `scale ${service.name} to ${String(given.count)}${perHost ? ' per host' : ''}`;
      const scaled = { services: [service], message };
      const answer = await changeServices(context, given, scaled, () => puts);
      return { ...answer, warnings: [...(answer.warnings ?? []), ...warnings] };
    },
  }),
  ...(['start', 'stop', 'restart'] as const).map((verb) =>
    handle(serviceCommands[`service ${verb}`], (context, given) => {
      const service = findService(nodeOf(context, given), given.service);
      const message = `${verb} ${service.name}`;
      return changeServices(context, given, { services: [service], message }, workPuts[verb]);
    }),
  ),
  handle(serviceCommands.ps, (context, given) => {
    const node = memberOf(context, given);
    const host = given.host === undefined ? undefined : findHost(node, given.host);
    const world = worldOf(node, context.leases);
    const guarded = guardedServices(world);
    const awaited = allAwaitedFiles(node);
    const { all } = given;
    const service = given.service === undefined ? undefined : serviceNamed(node, given.service);
    const states = serviceStates(world);
    const rows = withServiceState(
      instanceRows(node, { service, host, all, guarded, awaited }),
      states,
    );
    // A deleted service may still have instances, so an unknown name is an error only if none was found.
    if (service !== undefined && rows.length === 0) {
      const { name } = findService(node, service);
      const row = states.find((one) => one.row.name === name)?.row;
      if (typeof row?.cause === 'string') context.progress(row.cause);
      // Include unreachable hosts, since the service has no instances anywhere else.
      return instanceRows(node, { service, host, all: true, guarded, awaited });
    }
    if (given.project === undefined) return rows;
    const own = new Set(findProject(node, given.project).services.map(({ name }) => name));
    return rows.filter((row) => own.has(row.service));
  }),
  handle(serviceCommands['service rollout'], (context, given) => {
    const node = memberOf(context, given);
    const changes =
      given.service === undefined
        ? activeRollouts(node)
        : latestRollouts(node, new Set([findService(node, given.service).id]));
    return [...changes.values()];
  }),
  // This works like editing the exported service and applying it, so local images are uploaded and other fields stay
  // unchanged.
  handle(serviceCommands['service update'], {
    params: { variables: variablesParam },
    run: async (context, { service: name, image, variables, ...given }) => {
      const service = findService(nodeOf(context, given), name);
      if (image === undefined && Object.keys(variables).length === 0 && !given.now)
        throw new ClusterError('USAGE', {
          reason: 'nothing to update: specify --image or --set-env',
          command: 'service update',
        });
      const env = Object.entries({ ...service.env, ...variables }).filter(
        (entry): entry is [string, string] => entry[1] !== null,
      );
      const wanted = { ...service, image: image ?? service.image, env: Object.fromEntries(env) };
      const fileName = `service ${service.name}`;
      const edit = await editOfObjects(
        context,
        fileName,
        { services: [service] },
        { services: [wanted] },
      );
      return await deploy(context, { ...given, fileName }, edit);
    },
  }),
];

function rangeOf(text: string, most: number): Range {
  const match = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text);
  const min = Number(match?.[1]);
  const max = match?.[2] === undefined ? min : Number(match[2]);
  if (match === null || min > max || max > most) {
    const reason = `invalid COUNT ${JSON.stringify(text)}: expected N or MIN-MAX, at most ${most}`;
    throw new ClusterError('USAGE', { reason, command: 'service scale' });
  }
  return { min, max };
}

function details(world: LeaseWorld, service: Service): ServiceDetails {
  const { node } = world;
  const guarded = guardedServices(world);
  const row = displayedServiceRows(world).find((one) => one.name === service.name);
  if (row === undefined) throw notFound('service', service.name);
  const names = hostNames(node);
  const { numbers } = node.envView();
  const change = latestRollouts(node, new Set([service.id])).get(service.name);
  const secrets = asPlanned(node, service).given?.secrets?.map(({ name, version }) => ({
    name,
    version: version === '' ? null : version,
  }));
  return {
    ...row,
    id: service.id,
    source: service.source,
    address: serviceName(node, service.name),
    ports: service.ports.map((port) => ({
      name: port.name,
      container: port.container,
      host: port.host ?? null,
      number: numbers.get(`${service.name}/${port.name}`) ?? null,
      protocol: port.protocol,
      expose: port.expose,
    })),
    spec: service,
    ...(secrets !== undefined && { secrets }),
    placements: (node.committedPlan()?.plan.placements ?? [])
      .filter((placement) => placement.serviceName === service.name)
      .map(({ slot, host }) => ({ slot, host: names.get(host) ?? host }))
      .toSorted((a, b) => compareText(a.slot, b.slot)),
    instances: instanceRows(node, { service: service.name, all: true, guarded }),
    ...(change === undefined ? {} : { change }),
  };
}
