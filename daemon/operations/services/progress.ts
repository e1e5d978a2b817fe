/** `trellis service progress [SERVICE]`: how far changes have come, instance by instance. */
import { z } from 'zod';
import { define, envParam, params } from '../define.ts';
import { memberOf } from '../member-access.ts';
import type { Operation } from '../operation.ts';
import type { ChangeAnswer } from './change-answers.ts';
import { changesIn, changesOf } from './change-progress.ts';
import { findService } from './named-service.ts';

export const progressOperations: readonly Operation[] = [
  define({
    group: 'service',
    command: 'progress',
    summary: 'how far changes of services have come, instance by instance',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: params({
      ...envParam,
      /** The service whose last change is shown, also when it is complete. Absent: all that are under way or went back. */
      service: z.string().min(1).max(63).optional(),
    }),
    run: (context, given): Promise<readonly ChangeAnswer[]> => {
      const node = memberOf(context, given);
      const changes =
        given.service === undefined
          ? changesIn(node)
          : changesOf(node, new Set([findService(node, given.service).id]));
      return Promise.resolve([...changes.values()]);
    },
  }),
];
