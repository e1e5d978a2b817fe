/** The inventory of a host. Trellis bases decisions on a few of its values; the rest is only displayed. */
import { z } from 'zod';
import { defineFact, type Topic } from './topic.ts';
import {
  flagOrFalse as flag,
  listOf,
  numberOrNull,
  optional,
  orNull,
  recordOf,
  textOrEmpty as text,
  textOrNull,
} from '../shapes.ts';

/**
 * The inventory that a host publishes of its hardware and software. It is collected at startup, periodically and on
 * demand, with bounded lists to keep it small. Sizes are in bytes.
 */
export interface InventoryFact {
  readonly v: 1;
  /** When the inventory was collected, by the host's wall clock. For display only. */
  readonly takenAtWallMs: number;
  readonly hostname: string;
  readonly cpu: {
    /** The number of logical CPUs that the kernel uses. */
    readonly count: number;
    /** The number of physical cores, or null if the machine does not report it. */
    readonly physicalCores: number | null;
    readonly model: string;
    /** The CPU architecture by its Node.js name, such as 'x64' or 'arm64'. */
    readonly architecture: string;
    /** Other architectures that the host can run through an emulator, by Docker's names. Omitted if not reported. */
    readonly emulated?: readonly string[];
  };
  readonly memory: {
    readonly totalBytes: number;
    readonly availableBytes: number;
    readonly swapBytes: number;
  };
  /** The file system that contains the Trellis state directory. */
  readonly stateDisk: {
    readonly mount: string;
    readonly totalBytes: number;
    readonly freeBytes: number;
  } | null;
  /** Local file systems, by mount point. */
  readonly filesystems: readonly {
    readonly mount: string;
    readonly type: string;
    readonly totalBytes: number;
    readonly freeBytes: number;
  }[];
  /** Physical disks, excluding partitions. */
  readonly disks: readonly {
    readonly name: string;
    readonly sizeBytes: number;
    readonly model: string;
    readonly isRotational: boolean;
    /** The file systems and other signatures, such as 'ext4 "photos"'. Omitted if they could not be listed. */
    readonly contents?: string;
  }[];
  readonly kernel: { readonly release: string; readonly cgroup: 'v1' | 'v2' | 'none' };
  /** The operating system from os-release, such as 'debian', '12' and 'Debian GNU/Linux 12 (bookworm)'. */
  readonly os: { readonly id: string; readonly version: string; readonly name: string };
  /** An ID that changes on every boot. */
  readonly bootId: string;
  /** The machine ID of the OS installation, or null if there is none. */
  readonly machineId: string | null;
  readonly engine: {
    readonly state: 'ok' | 'absent' | 'hung';
    readonly endpoint: string;
    readonly version: string | null;
    readonly apiVersion: string | null;
  };
  /** The version of each tool, such as docker, iptables, systemctl and curl, or null if it is not installed. */
  readonly tools: Readonly<Record<string, string | null>>;
  readonly privileges: {
    readonly uid: number;
    readonly isRoot: boolean;
    /** Whether the daemon can load packet filter rules and create network namespaces (CAP_NET_ADMIN). */
    readonly isNetAdmin: boolean;
    /** Whether the daemon runs as root or is in the group that may use the container engine. */
    readonly mayUseEngine: boolean;
  };
  /** Network interfaces by name, excluding the veth interfaces of containers. */
  readonly interfaces: readonly {
    readonly name: string;
    readonly mac: string | null;
    readonly mtu: number;
    readonly isUp: boolean;
    readonly addresses: readonly {
      readonly address: string;
      readonly prefixBits: number;
      readonly scope: 'loopback' | 'link' | 'private' | 'public';
    }[];
  }[];
  /** The load averages over 1, 5 and 15 minutes. */
  readonly load: readonly [number, number, number];
  /** The parts of the inventory that could not be read, with reasons. All other parts are valid. */
  readonly gaps: readonly string[];
}

export interface ReportedInventory {
  readonly processors: number | null;
  readonly memoryBytes: number | null;
  readonly availableBytes: number | null;
  /** The one-minute load average. */
  readonly load: number | null;
  readonly takenAtWallMs: number | null;
  readonly architecture: string | null;
  /** Architectures that the host can run through an emulator. */
  readonly emulated: readonly string[] | null;
}

/** Returns the values that decisions are based on. Unreported ones are null. */
export function readInventoryFact(fact: InventoryFact | null | undefined): ReportedInventory {
  const { cpu, memory, load, takenAtWallMs } = fact ?? {};
  return {
    processors: cpu?.count || null,
    memoryBytes: memory?.totalBytes || null,
    availableBytes: memory?.availableBytes ?? null,
    load: load?.[0] ?? null,
    takenAtWallMs: takenAtWallMs || null,
    architecture: cpu?.architecture || null,
    emulated: cpu?.emulated ?? null,
  };
}

/** Returns the free and total space of the file system that contains `path`, or null if the host does not report it. */
export function freeAt(
  fact: InventoryFact | null | undefined,
  path: string,
): InventoryFact['stateDisk'] {
  const above = (fact?.filesystems ?? []).filter(({ mount }) =>
    `${path}/`.startsWith(mount === '/' ? mount : `${mount}/`),
  );
  return above.toSorted((a, b) => b.mount.length - a.mount.length)[0] ?? null;
}

/** An object that falls back to the defaults of its fields. */
function section<Fields extends z.ZodRawShape>(fields: Fields) {
  const shape = z.object(fields);
  return shape.catch(() => shape.parse({}));
}

const size = z.number().nonnegative();
const amount = size.catch(0);
const space = z.object({ mount: z.string(), totalBytes: size, freeBytes: size });
const scope = z.enum(['loopback', 'link', 'private', 'public']).catch('public');
const addresses = listOf(z.object({ address: z.string(), prefixBits: amount, scope }));

/** Unknown sections are kept, because `host show` prints them. */
const inventoryShape = z.looseObject({
  v: z.literal(1).catch(1),
  takenAtWallMs: amount,
  hostname: text,
  cpu: section({
    count: amount,
    physicalCores: numberOrNull,
    model: text,
    architecture: text,
    emulated: optional(z.array(z.string())),
  }),
  memory: section({ totalBytes: amount, availableBytes: amount, swapBytes: amount }),
  stateDisk: orNull(space),
  filesystems: listOf(space.extend({ type: text })),
  disks: listOf(
    z.object({
      name: text,
      sizeBytes: amount,
      model: text,
      isRotational: flag,
      contents: optional(z.string()),
    }),
  ),
  kernel: section({ release: text, cgroup: z.enum(['v1', 'v2', 'none']).catch('none') }),
  os: section({ id: text, version: text, name: text }),
  bootId: text,
  machineId: textOrNull,
  engine: section({
    state: z.enum(['ok', 'absent', 'hung']).catch('absent'),
    endpoint: text,
    version: textOrNull,
    apiVersion: textOrNull,
  }),
  tools: recordOf(textOrNull),
  privileges: section({
    uid: z.number().catch(-1),
    isRoot: flag,
    isNetAdmin: flag,
    mayUseEngine: flag,
  }),
  interfaces: listOf(z.object({ name: text, mac: textOrNull, mtu: amount, isUp: flag, addresses })),
  load: z.tuple([amount, amount, amount]).catch([0, 0, 0]),
  gaps: listOf(z.string()),
});

export const inventoryTopic: Topic<InventoryFact> = defineFact('inventory', inventoryShape);
