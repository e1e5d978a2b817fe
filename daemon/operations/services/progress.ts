/** `trellis service rollout [SERVICE]`: shows the progress of rollouts for each instance. */
import { z } from 'zod';
import { define, envParam, params } from '../define.ts';
import { memberOf } from '../member-access.ts';
import type { Operation } from '../operation.ts';
import type { ChangeAnswer } from './rollout-answers.ts';
import { activeRollouts, latestRollouts } from './rollout-progress.ts';
import { findService } from './named-service.ts';

export const progressOperations: readonly Operation[] = [
  define({
    group: 'service',
    command: 'progress',
    summary: 'Show the progress of rollouts for each instance',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: params({
      ...envParam,
      /**
       * Show the latest rollout of this service, even if it is complete. By default, shows all rollouts that are in
       * progress or were rolled back.
       */
      service: z.string().min(1).max(63).optional(),
    }),
    run: (context, given): Promise<readonly ChangeAnswer[]> => {
      const node = memberOf(context, given);
      const changes =
        given.service === undefined
          ? activeRollouts(node)
          : latestRollouts(node, new Set([findService(node, given.service).id]));
      return Promise.resolve([...changes.values()]);
    },
  }),
];
