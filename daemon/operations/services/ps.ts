/** `trellis ps [SERVICE]`: lists instances as reported by the container engines of live hosts. */
import { z } from 'zod';
import { define, envParam, params } from '../define.ts';
import { findHost } from '../find-host.ts';
import { memberOf } from '../member-access.ts';
import type { InstanceRow } from './service-answers.ts';
import { allAwaitedFiles } from './awaited-files.ts';
import { instanceRows } from '../hosts/host-rows.ts';
import { guardedServices, worldOf } from '../leases/lease-view.ts';
import { findService, serviceNamed } from './named-service.ts';
import type { Operation } from '../operation.ts';
import { servicesOfProject } from '../projects/project-lifecycle.ts';
import { displayedServiceRows } from '../leases/no-quorum.ts';

export const psOperations: readonly Operation[] = [
  define({
    group: 'service',
    command: 'ps',
    summary: 'List instances and their status',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: params({
      ...envParam,
      service: z.string().max(63).optional(),
      /** List only the instances of this Compose project or configuration file. */
      project: z.string().min(1).max(200).optional(),
      host: z.string().max(64).optional(),
      all: z.boolean().default(false),
    }),
    run: (context, given): Promise<InstanceRow[]> => {
      const node = memberOf(context, given);
      const host = given.host === undefined ? undefined : findHost(node, given.host);
      const world = worldOf(node, context.leases);
      const guarded = guardedServices(world);
      const awaited = allAwaitedFiles(node);
      const { all } = given;
      const service = given.service === undefined ? undefined : serviceNamed(node, given.service);
      const rows = instanceRows(node, { service, host, all, guarded, awaited });
      // A deleted service may still have instances, so an unknown name is an error only if none was found.
      if (service !== undefined && rows.length === 0) {
        const { name } = findService(node, service);
        const row = displayedServiceRows(world).find((one) => one.name === name);
        if (typeof row?.cause === 'string') context.progress(row.cause);
        // Include unreachable hosts, since the service has no instances anywhere else.
        return Promise.resolve(instanceRows(node, { service, host, all: true, guarded, awaited }));
      }
      if (given.project === undefined) return Promise.resolve(rows);
      const own = new Set(servicesOfProject(node, given.project).map(({ name }) => name));
      return Promise.resolve(rows.filter((row) => own.has(row.service)));
    },
  }),
];
