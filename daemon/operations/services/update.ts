/**
 * `trellis service update SERVICE`: changes the image or environment variables without a file. It works like editing
 * the exported service and applying it, so local images are uploaded and other fields stay unchanged.
 */
import { z } from 'zod';
import { objectInFile } from '../../../crdt/kinds/object.ts';
import type { Service } from '../../../crdt/objects.ts';
import { ClusterError } from '../../errors.ts';
import { apply } from '../desired/run-apply.ts';
import type { ApplyAnswer } from '../desired/desired-answers.ts';
import {
  define,
  envParam,
  params,
  seenPlanParam,
  timeoutMsParam,
  watchMsParam,
} from '../define.ts';
import { nodeOf } from '../member-access.ts';
import type { Operation } from '../operation.ts';
import { findService } from './named-service.ts';
import { changeCommon, nowParam } from './service-change.ts';

const flag = z.boolean().default(false);
const variableCharsMax = 65_536;

export const updateOperations: readonly Operation[] = [
  define({
    group: 'service',
    ...changeCommon,
    command: 'update',
    summary: 'Change the image or environment variables of a service',
    params: params({
      ...envParam,
      service: z.string().min(1).max(63),
      image: z.string().min(1).max(300).optional(),
      /** The environment variables to set. A null value removes the variable. */
      variables: z
        .record(z.string().min(1).max(200), z.string().max(variableCharsMax).nullable())
        .default({}),
      now: nowParam,
      dryRun: flag,
      seenPlan: seenPlanParam,
      wait: flag,
      timeoutMs: timeoutMsParam,
      watchMs: watchMsParam,
    }),
    run: async (context, { service: name, image, variables, ...given }): Promise<ApplyAnswer> => {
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
      return await apply(context, {
        ...given,
        fileName: `service ${service.name}`,
        was: serviceFileText(service),
        text: serviceFileText(wanted),
        noPlan: false,
        noPush: false,
        pull: false,
        prune: false,
        overwrite: false,
      });
    },
  }),
];

/** Serializes a service as a Trellis file in JSON, which is valid YAML. */
function serviceFileText(service: Service): string {
  return JSON.stringify({
    apiVersion: 'trellis/v1',
    services: { [service.name]: objectInFile('service', service) },
  });
}
