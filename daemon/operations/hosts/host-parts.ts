/**
 * `host lacks`: reports which of a project's directories and devices are missing on this host. Other hosts call it to
 * find out whether the project could run here.
 */
import { z } from 'zod';
import type { HostView } from '../../../crdt/model.ts';
import { asClusterError } from '../../base/errors.ts';
import { handle } from '../handle.ts';
import { runOn } from '../find-host.ts';
import type { Operation, OperationContext } from '../operation.ts';
import type { HostTools } from '../tools.ts';
import { hostCommands } from '../../commands/core/hosts.ts';
import { callOf } from '../../commands/call.ts';

export const partsMax = 64;
const partCharsMax = 4_096;
const hostsMax = 64;

export const partsSchema = z.array(z.string().min(1).max(partCharsMax)).max(partsMax);

export function hostPartOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(hostCommands['host lacks'], {
      params: { parts: partsSchema },
      run: (_context, { parts }) => {
        const lacks = tools.missingParts(parts);
        return lacks === null ? {} : { lacks };
      },
    }),
  ];
}

/** Returns the missing directories and devices by host name. Hosts that do not respond are left out. */
export async function lackingParts(
  context: OperationContext,
  hosts: readonly HostView[],
  parts: readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const reported = await Promise.all(
    hosts.slice(0, hostsMax).map(async (host) => {
      try {
        const { lacks } = await runOn(context, host, callOf('host/lacks', { parts }));
        return lacks === undefined ? [] : [[host.name, lacks] as const];
      } catch (error) {
        // The request fails if the host runs an older release or has just gone offline. Leave such a host out of the
        // result.
        const { code } = asClusterError(error);
        context.log.info('host.parts-not-looked', { host: host.name, failure: code });
        return [];
      }
    }),
  );
  return new Map(reported.flat());
}
