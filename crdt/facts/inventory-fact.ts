/**
 * Parses the parts of a host's hardware and software inventory that Trellis bases decisions on; the rest is only
 * displayed. Unreported values are null.
 */
import { fieldsOf } from './fact-fields.ts';
import { defineFact } from './topic.ts';
import { parsedBy } from '../shapes.ts';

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
  /** The CPU architecture. */
  readonly architecture: string | null;
  /** Architectures that the host can run through an emulator. */
  readonly emulated: readonly string[] | null;
}

export function readInventoryFact(value: unknown): ReportedInventory {
  const { cpu, memory, load, takenAtWallMs } = fieldsOf(value);
  const { totalBytes, availableBytes } = fieldsOf(memory);
  const { count, architecture, emulated } = fieldsOf(cpu);
  return {
    processors: amountOf(count),
    memoryBytes: amountOf(totalBytes),
    availableBytes: amountOf(availableBytes),
    load: Array.isArray(load) ? amountOf(load[0]) : null,
    takenAtWallMs: amountOf(takenAtWallMs),
    architecture: typeof architecture === 'string' ? architecture : null,
    emulated: Array.isArray(emulated) ? emulated.filter((name) => typeof name === 'string') : null,
  };
}

/** Returns the free and total space of the file system that contains `path`, or null if the host does not report it. */
export function freeAt(
  value: unknown,
  path: string,
): { readonly mount: string; readonly freeBytes: number; readonly totalBytes: number } | null {
  const { filesystems } = fieldsOf(value);
  const known = (Array.isArray(filesystems) ? filesystems : []).flatMap((one) => {
    const { mount, freeBytes, totalBytes } = fieldsOf(one);
    const [free, total] = [amountOf(freeBytes), amountOf(totalBytes)];
    const isAbove =
      typeof mount === 'string' && `${path}/`.startsWith(mount === '/' ? mount : `${mount}/`);
    return isAbove && free !== null && total !== null
      ? [{ mount, freeBytes: free, totalBytes: total }]
      : [];
  });
  return known.toSorted((a, b) => b.mount.length - a.mount.length)[0] ?? null;
}

function amountOf(value: unknown): number | null {
  return typeof value === 'number' && Number.isFinite(value) && value >= 0 ? value : null;
}

export const inventoryTopic = defineFact(
  'inventory',
  parsedBy((value) => value as InventoryFact),
);
