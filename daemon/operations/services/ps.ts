/** `trellis ps [SERVICE]`: instances as the engines of live hosts say. */
import { z } from 'zod';
import { define, envParam, params } from '../define.ts';
import { findHost } from '../find-host.ts';
import { memberOf } from '../member-access.ts';
import type { InstanceRow } from './service-answers.ts';
import { allAwaitedFiles } from './awaited-files.ts';
import { instanceRows } from '../hosts/host-rows.ts';
import { guardedServices, worldOf } from '../leases/lease-world.ts';
import { findService, serviceNamed } from './named-service.ts';
import type { Operation } from '../operation.ts';
import { servicesOfProject } from '../projects/project-work.ts';
import { toldRows } from '../leases/voterless.ts';

export const psOperations: readonly Operation[] = [
  define({
    group: 'service',
    command: 'ps',
    summary: 'instances as they are',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: params({
      ...envParam,
      service: z.string().max(63).optional(),
      /** Name of a Compose project, or the path of another file: only what it has. */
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
      // A service that was deleted may still have instances; without any it is a mistake to name it.
      if (service !== undefined && rows.length === 0) {
        const { name } = findService(node, service);
        const row = toldRows(world).find((one) => one.name === name);
        if (typeof row?.cause === 'string') context.progress(row.cause);
        // On hosts that do not answer: all that is known of it.
        return Promise.resolve(instanceRows(node, { service, host, all: true, guarded, awaited }));
      }
      if (given.project === undefined) return Promise.resolve(rows);
      const own = new Set(servicesOfProject(node, given.project).map(({ name }) => name));
      return Promise.resolve(rows.filter((row) => own.has(row.service)));
    },
  }),
];
