/** The cluster with which a sequence begins. */
import type { Project } from './projects.ts';

interface Layout {
  /** The number of hosts with the role `main`, and of those that only vote. */
  readonly data: number;
  readonly witnesses: number;
  /** A letter for the site of each host, including the spare one. */
  readonly sites?: string;
}

export const layouts = {
  one: { data: 1, witnesses: 0 },
  two: { data: 2, witnesses: 0 },
  witness: { data: 2, witnesses: 1 },
  three: { data: 3, witnesses: 0 },
  five: { data: 5, witnesses: 0 },
  lopsided: { data: 5, witnesses: 0, sites: 'aaabcb' },
  six: { data: 6, witnesses: 0, sites: 'aabbcca' },
  twin: { data: 6, witnesses: 1, sites: 'aaabbbcb' },
  halves: { data: 6, witnesses: 0, sites: 'aaabbbc' },
  eight: { data: 8, witnesses: 0, sites: 'aaaabbbcc' },
} as const satisfies Record<string, Layout>;

/** The layouts with more hosts than copies. Their standbys are replaced after `standbyTimeoutSeconds`. */
export const largeLayouts = ['five', 'lopsided', 'six', 'twin', 'halves', 'eight'] as const;
export const standbyTimeoutSeconds = 15;
export const copiesPerProject = 3;

/**
 * What only simulated clusters can have.
 * - `backups`: `shop` is backed up every hour.
 * - `upgrade`: the hosts are installed from a published release.
 * - `provider`: the service `notes` has its only copy on a rented host.
 * - `iscsi`: `shop` is on a volume, and the hosts with the role have pools.
 * - `git`: `shop` follows a repository that gets a new commit every 15 s.
 */
export const simulatedExtras = ['backups', 'upgrade', 'provider', 'iscsi', 'git'] as const;
/**
 * What all clusters can have.
 * - `token`: the token `ci` may deploy `shop`.
 * - `registry`: the image comes from a registry, in which the step `publish image` moves its tag.
 */
export const commonExtras = ['token', 'registry'] as const;
/** With `adopted`, `shop` begins under Docker Compose, which only real hosts have. */
export const realExtras = ['adopted'] as const;
/**
 * What only the simulated seeds of some ranges have.
 * - `pushes`: `shop` follows a repository that changes only in the step `push`.
 * - `level9`: the environment begins at feature level 9.
 */
export const rangeExtras = ['pushes', 'level9'] as const;
/** `sharing` is `registry` with images that the cluster stores, and with files that take another project's domain. */
export const extras = [
  ...simulatedExtras,
  ...commonExtras,
  ...realExtras,
  'sharing',
  ...rangeExtras,
] as const;
export type Extra = (typeof extras)[number];

/** How storage is replicated at first. With `rsync`, the Compose files ask for that. */
export const methods = ['btrfs', 'rsync'] as const;

export interface Setup {
  readonly layout: keyof typeof layouts;
  /** Whether there is a second environment with one host. It runs the project `blog`, if there is one. */
  readonly hasStaging: boolean;
  readonly method: (typeof methods)[number];
  readonly extras: readonly Extra[];
  readonly projects: readonly Project[];
}

export interface HostPlan {
  readonly name: string;
  readonly env: string;
  readonly hasRole: boolean;
  /** A spare host stays off until a step joins it. */
  readonly isSpare: boolean;
  readonly site: string | undefined;
}

export const role = 'main';
export const rentedHost = 'rented-1';

export function hostsOf({ layout, hasStaging }: Setup): readonly HostPlan[] {
  const { data, witnesses, sites }: Layout = layouts[layout];
  const host = { env: 'prod', hasRole: true, isSpare: false };
  return [
    ...Array.from({ length: data }, () => host),
    ...Array.from({ length: witnesses }, () => ({ ...host, hasRole: false })),
    { ...host, isSpare: true },
    ...(hasStaging ? [{ ...host, env: 'staging' }] : []),
  ].map((one, index) => ({ ...one, name: `h${index + 1}`, site: sites?.[index] }));
}

export function hostCountOf(setup: Setup): number {
  return hostsOf(setup).length;
}

export function envOf({ hasStaging }: Setup, { name }: Project): string {
  return hasStaging && name === 'blog' ? 'staging' : 'prod';
}

export function hasRegistry({ extras: chosen }: Setup): boolean {
  return chosen.includes('registry') || chosen.includes('sharing');
}

export function isOnVolume(setup: Setup, { name }: Project): boolean {
  return name === 'shop' && setup.extras.includes('iscsi');
}

export function isAdopted(setup: Setup, { name }: Project): boolean {
  return name === 'shop' && setup.extras.includes('adopted');
}
