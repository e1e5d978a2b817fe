/** Runs a provider that an administrator has installed as a program. */
import { existsSync } from 'node:fs';
import { z } from 'zod';
import {
  type ProviderClient,
  type ProviderSettings,
  RejectedRequest,
  parseResponse,
  callMsMax,
  machineSchema,
  machineSizeSchema,
} from './provider.ts';
import { runTool } from '../../../daemon/system/tools.ts';

/** EX_TEMPFAIL */
const rejectedExitCode = 75;

export function program(settings: ProviderSettings, path: string): ProviderClient {
  const call = async <T>(action: string, fields: object, schema: z.ZodType<T>): Promise<T> => {
    if (!existsSync(path))
      throw new RejectedRequest(
        `${path} does not exist, and only hetzner and digitalocean are built in`,
      );
    const input = JSON.stringify({ ...settings, ...fields });
    const options = { input, timeoutMs: callMsMax, charsMax: 4 << 20 };
    const { code, stdout, stderr } = await runTool(path, [action], options);
    if (code === 0) return parseResponse(schema, stdout);
    const hint =
      code === 126 || code === 127
        ? `; check that ${path} is executable and has Unix line endings`
        : '';
    throw new (code === rejectedExitCode ? RejectedRequest : Error)(
      (stderr.trim() || `it exited with code ${code}`) + hint,
    );
  };
  return {
    size: (size) => call('size', { size }, machineSizeSchema),
    list: async (label) =>
      (await call('list', { label }, z.object({ machines: z.array(machineSchema) }))).machines,
    create: (machine) => call('create', machine, machineSchema.pick({ id: true })),
    delete: (id) => call('delete', { id }, z.object({})),
  };
}
