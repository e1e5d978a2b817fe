/** The responses of the `hw`, `system` and `mirror` commands. */
import type { InspectedDisk } from '../shared/block-devices.ts';

export interface MachineRow {
  /** The ID on the machine's screen, or its MAC address until the audit arrives. */
  readonly id: string;
  readonly state:
    | 'booting'
    | 'waiting'
    | 'installing'
    | 'joining'
    | 'member'
    | 'failed'
    | 'offline';
  readonly details: string;
  /** The host name, once the machine is approved. */
  readonly name: string;
  readonly mac: string;
  readonly address: string;
  readonly hardware: string;
  readonly model: string;
  readonly cpu: string;
  readonly serial: string;
  readonly uuid: string;
  readonly firmware: string;
  readonly disks: readonly InspectedDisk[];
  readonly timeline: readonly { readonly at: string; readonly text: string }[];
}

export interface MachineList {
  /** Until when unknown or named machines may boot, or null. */
  readonly openUntil: string | null;
  readonly provisioners: readonly string[];
  readonly warnings: readonly string[];
  readonly machines: readonly MachineRow[];
}

/** What a command has done or, in a dry run, would do. */
export interface MetalAnswer {
  readonly plan: readonly string[];
}

export interface InstallAnswer extends MetalAnswer {
  readonly machines: readonly {
    readonly id: string;
    readonly name: string;
    readonly disk: string;
  }[];
}

export interface OtherServers {
  readonly addressServers: readonly string[];
  readonly bootServers: readonly string[];
}

export interface SegmentProbe extends OtherServers {
  /** Those of the requested addresses that are in use. */
  readonly used: readonly string[];
  readonly gateways: readonly string[];
  readonly dns: readonly string[];
}

export const updateStates = [
  'current',
  'fetching',
  'waiting',
  'writing',
  'draining',
  'trial',
  'rolled-back',
  'failed',
] as const;

export interface SystemHostRow {
  readonly name: string;
  readonly partition: string;
  readonly running: string;
  /** The version on the other partition. */
  readonly other: string;
  readonly state: (typeof updateStates)[number];
  readonly details: string;
}

export interface SystemUpdateStatus {
  readonly state: 'none' | 'running' | 'failed' | 'done';
  readonly summary: string;
  readonly hosts: readonly SystemHostRow[];
}

export interface SystemList extends SystemUpdateStatus {
  /** The systems that are defined, whether or not they have been built. */
  readonly names: readonly string[];
  readonly versions: readonly {
    readonly system: string;
    readonly number: number;
    readonly release: string;
    readonly builtAt: string;
    readonly sizeBytes: number;
    readonly hosts: number;
  }[];
}

/** A package that was added, removed or changed. A missing version is ''. */
export interface PackageChange {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

/** What a host has changed since it booted its version, which the next update drops. */
export interface SystemChanges extends SystemHostRow {
  readonly packages: readonly PackageChange[];
  readonly files: readonly string[];
}

export interface MirrorRow {
  readonly host: string;
  readonly version: string;
  readonly files: number;
  readonly repaired: readonly string[];
  readonly missing: readonly string[];
}
