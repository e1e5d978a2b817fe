/** The records that operators write and the status that hosts publish, with their validation. */
import { z } from 'zod';
import { memoized } from '../../crdt/memoized.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import type { Hash } from '../../crdt/ids.ts';
import { kernelOptionPattern } from './schema.ts';
import { parseAs } from '../../crdt/shapes.ts';
import { defineFact, type Topic } from '../../crdt/facts/topic.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { slotFiles } from './constants.ts';
import { updateStates } from './answers.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const text = z.string().transform((one) => one.slice(0, 300).replaceAll(/\p{C}/gu, '?'));
const hash = z
  .string()
  .regex(/^[0-9a-f]{64}$/)
  .transform((one) => one as Hash);
const mac = z.string().regex(/^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/);
const label = z.string().regex(/^[a-z0-9-]{1,63}$/);
const time = z
  .number()
  .min(0)
  .max(2 ** 47);
const events = z.object({ atMs: time, text }).array().max(20);

function machineSchemas() {
  const disk = z.object({
    name: text,
    id: text,
    model: text,
    sizeBytes: z.number(),
    isRemovable: z.boolean(),
    contents: text,
    isEmpty: z.boolean(),
    fingerprint: text,
  });
  const report = z.object({
    /** The public key of the machine's invitation code, and of the codes that earlier installations left on its disks. */
    key: hash,
    storedKeys: hash.array().max(64),
    state: z.enum(['waiting', 'installing', 'installed', 'failed']),
    model: text,
    serial: text,
    uuid: text,
    cpu: text,
    cores: z.int(),
    memoryBytes: z.number(),
    firmware: text,
    macs: mac.array().max(64),
    disks: disk.array().max(64),
    events,
  });
  const sighting = z.object({
    mac,
    address: z.ipv4(),
    changedMs: time,
    bootMs: time,
    isOnline: z.boolean(),
    events,
    report: report.optional(),
  });
  return { disk, report, sighting };
}

function systemSchemas() {
  const version = z.object({
    system: label,
    number: z.int(),
    release: text,
    builtMs: time,
    builder: text,
    sizeBytes: z.number(),
    keep: text.array(),
    options: z.string().regex(kernelOptionPattern).array(),
    files: z.record(
      z.enum([...slotFiles, 'undionly.kpxe', 'snponly.efi', 'Packages', 'installed']),
      hash,
    ),
  });
  const step = z.object({ updateMs: time, state: z.enum(updateStates), details: text });
  const slot = version.pick({ system: true, number: true, builtMs: true });
  return { version, step, slot };
}

/** Created on first use, so that clusters without bare metal do not pay for them. */
function createSchemas() {
  const { disk, report, sighting } = machineSchemas();
  const { version, step, slot } = systemSchemas();
  return {
    version,
    report,
    sighting,
    step,
    window: z.object({ untilMs: time }),
    rescue: z.object({ atMs: time, untilMs: time, macs: mac.array() }),
    machine: z.object({
      key: hash,
      mac,
      macs: mac.array(),
      name: label,
      invite: text,
      atMs: time,
      version,
      hardware: text,
      serial: text,
      disk: disk.pick({ id: true, fingerprint: true }),
      /** Set for a diskless machine, whose `disk` names its volume. */
      volume: z.enum(['new', 'clone']).optional(),
      network: z
        .object({ address: z.cidrv4(), gateway: z.ipv4().optional(), dns: z.ipv4().array() })
        .optional(),
    }),
    /** The hosts are in the order of their turns. `boot` is the boot that the update is expected to end. */
    update: z.object({
      atMs: time,
      version,
      trialMs: z.int(),
      isNow: z.boolean(),
      hosts: z.object({ id: text, boot: text }).array(),
    }),
    fact: z.object({
      /** The versions of which this host should have all files, but cannot get them. */
      incomplete: text.array().optional(),
      provisioner: z
        .object({
          /** The end times of the windows and rescues that this status takes into account. */
          seen: time.array(),
          isServing: z.boolean(),
          warning: text,
          error: text,
          machines: sighting.array().max(256),
        })
        .optional(),
      system: z
        .object({
          booted: z.enum(['a', 'b']),
          a: slot.nullable(),
          b: slot.nullable(),
          step: step.nullable(),
        })
        .optional(),
    }),
  };
}

type Schemas = ReturnType<typeof createSchemas>;
type Parsed<Name extends keyof Schemas> = z.output<Schemas[Name]>;
export type SystemVersion = Parsed<'version'>;
export type MachineReport = Parsed<'report'>;
/** What a provisioner knows about the latest boot of a machine. */
export type Sighting = Parsed<'sighting'>;
export type MachineApproval = Parsed<'machine'>;
export type SystemUpdate = Parsed<'update'>;
export type UpdateStep = Parsed<'step'>;
export type MetalFact = Parsed<'fact'>;

/** A provisioner's response to a report. */
export interface Instruction {
  readonly action: 'wait' | 'closed' | 'rescue' | 'reboot';
  readonly approval?: MachineApproval | undefined;
}

let schemas: Schemas | undefined;

export function metalShape<Name extends keyof Schemas>(name: Name): z.ZodLazy<Schemas[Name]> {
  return z.lazy(() => (schemas ??= createSchemas())[name]);
}

export const metalTopic = defineFact('metal', metalShape('fact')) as Topic<MetalFact>;

/** Validates a value or its JSON text. Returns null if it is invalid. */
export function parseMetal<Name extends keyof Schemas>(
  name: Name,
  value: unknown,
): Parsed<Name> | null {
  if (value === undefined || value === null) return null;
  const data = typeof value === 'string' ? jsonOrNull(value) : value;
  return parseAs(metalShape(name), data) as Parsed<Name> | null;
}

/** The keys are 'all' or a MAC address for windows, a host ID for rescues, a machine ID, and 'SYSTEM:NUMBER'. */
type RecordKind = 'window' | 'rescue' | 'machine' | 'version';

export const metalRecords = memoized(({ metal = {} }: EnvView) => {
  const read = <Kind extends RecordKind>(kind: Kind): ReadonlyMap<string, Parsed<Kind>> =>
    new Map(
      Object.entries(metal).flatMap(([path, text]) => {
        const record = path.startsWith(`${kind}/`) ? parseMetal(kind, text) : null;
        return record === null ? [] : [[path.slice(kind.length + 1), record] as const];
      }),
    );
  const versions = [...read('version').values()].toSorted((a, b) => b.number - a.number);
  return { windows: read('window'), rescues: read('rescue'), machines: read('machine'), versions };
});

export function recordPut<Kind extends RecordKind>(
  kind: Kind,
  key: string,
  record: Parsed<Kind> | null,
): LeafPut {
  return {
    object: 'settings',
    pointer: `/metal/${kind}/${key}`,
    value: record && JSON.stringify(record),
  };
}

export function metalFactOf(node: NodeApi, host: HostView): MetalFact {
  return node.fact(metalTopic, host.node)?.value ?? {};
}

/** Returns the version that a host has booted, or null if it runs no Trellis system. */
export function runningVersion(
  node: NodeApi,
  host: HostView,
): NonNullable<MetalFact['system']>['a'] {
  const status = metalFactOf(node, host).system;
  return status?.[status.booted] ?? null;
}

export function versionName({ system, number }: Pick<SystemVersion, 'system' | 'number'>): string {
  return `${system}:${number}`;
}
