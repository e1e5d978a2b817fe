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
  type Parsed,
} from '../shapes.ts';

/**
 * The inventory that a host publishes of its hardware and software. It is collected at startup, periodically and on
 * demand, with bounded lists to keep it small. Sizes are in bytes.
 */
export type InventoryFact = Parsed<typeof inventoryShape>;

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

const inventoryShape = z.object({
  v: z.literal(1).catch(1),
  /** When the inventory was collected, by the host's wall clock. For display only. */
  takenAtWallMs: amount,
  hostname: text,
  cpu: section({
    /** The number of logical CPUs that the kernel uses. */
    count: amount,
    /** The number of physical cores, or null if the machine does not report it. */
    physicalCores: numberOrNull,
    model: text,
    /** The CPU architecture by its Node.js name, such as 'x64' or 'arm64'. */
    architecture: text,
    /** Other architectures that the host can run through an emulator, by Docker's names. Omitted if not reported. */
    emulated: optional(z.array(z.string())),
  }),
  memory: section({ totalBytes: amount, availableBytes: amount, swapBytes: amount }),
  /** The file system that contains the Trellis state directory. */
  stateDisk: orNull(space),
  /** Local file systems, by mount point. */
  filesystems: listOf(space.extend({ type: text })),
  /** Physical disks, excluding partitions. */
  disks: listOf(
    z.object({
      name: text,
      sizeBytes: amount,
      model: text,
      isRotational: flag,
      /** The file systems and other signatures, such as 'ext4 "photos"'. Omitted if they could not be listed. */
      contents: optional(z.string()),
    }),
  ),
  kernel: section({ release: text, cgroup: z.enum(['v1', 'v2', 'none']).catch('none') }),
  /** The operating system from os-release, such as 'debian', '12' and 'Debian GNU/Linux 12 (bookworm)'. */
  os: section({ id: text, version: text, name: text }),
  /** An ID that changes on every boot. */
  bootId: text,
  /** The machine ID of the OS installation, or null if there is none. */
  machineId: textOrNull,
  engine: section({
    state: z.enum(['ok', 'absent', 'hung']).catch('absent'),
    endpoint: text,
    version: textOrNull,
    apiVersion: textOrNull,
  }),
  /** The version of each tool, such as docker, iptables, systemctl and curl, or null if it is not installed. */
  tools: recordOf(textOrNull),
  privileges: section({
    uid: z.number().catch(-1),
    isRoot: flag,
    /** Whether the daemon can load packet filter rules and create network namespaces (CAP_NET_ADMIN). */
    isNetAdmin: flag,
    /** Whether the daemon runs as root or is in the group that may use the container engine. */
    mayUseEngine: flag,
  }),
  /** Network interfaces by name, excluding the veth interfaces of containers. */
  interfaces: listOf(z.object({ name: text, mac: textOrNull, mtu: amount, isUp: flag, addresses })),
  /** The load averages over 1, 5 and 15 minutes. */
  load: z.tuple([amount, amount, amount]).catch([0, 0, 0]),
  /** The parts of the inventory that could not be read, with reasons. All other parts are valid. */
  gaps: listOf(z.string()),
});

/** Unknown sections are kept, because `host show` prints them. */
export const inventoryTopic: Topic<InventoryFact> = defineFact('inventory', inventoryShape.loose());
