/** The interface of a provider. `plugins/capacity/README.md` describes it for programs. */
import { z } from 'zod';

export const callMsMax = 120_000;

export const machineSizeSchema = z.object({
  cpu: z.number().positive(),
  memoryBytes: z.number().positive(),
  diskBytes: z.number().positive(),
  platform: z.string().max(40),
  pricePerHour: z.number().nonnegative(),
  currency: z.string().max(10),
});

export const machineSchema = z.object({
  id: z.union([z.string().min(1), z.number().transform(String)]),
  name: z.string(),
  labels: z.record(z.string(), z.string()),
  createdAt: z.iso.datetime({ offset: true }),
});

export type MachineSize = z.infer<typeof machineSizeSchema>;
export type Machine = z.infer<typeof machineSchema>;

export interface ProviderSettings {
  readonly token: string;
  readonly region: string | undefined;
  readonly options: Readonly<Record<string, unknown>>;
}

export interface NewMachine extends Pick<Machine, 'name' | 'labels'> {
  readonly size: string;
  readonly userData: string;
}

export interface ProviderClient {
  size(size: string): Promise<MachineSize>;
  /** `label` has the form NAME=VALUE. */
  list(label: string): Promise<readonly Machine[]>;
  create(machine: NewMachine): Promise<unknown>;
  /** Also succeeds if the machine does not exist. */
  delete(id: string): Promise<unknown>;
}

/** The provider has certainly changed nothing. After any other error, the outcome is unknown. */
export class RejectedRequest extends Error {}

export function parseResponse<T>(schema: z.ZodType<T>, text: string): T {
  try {
    return schema.parse(JSON.parse(text || '{}'));
  } catch (error) {
    const [issue] = error instanceof z.ZodError ? error.issues : [];
    throw new Error(
      `its response is invalid: ${issue ? `${issue.path.join('.')}: ${issue.message}` : 'it is not JSON'}`,
      { cause: error },
    );
  }
}

export function formatPrice({ pricePerHour, currency }: MachineSize, machines = 1): string {
  return `${Number((pricePerHour * machines).toPrecision(4))} ${currency} an hour`;
}
