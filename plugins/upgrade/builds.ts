/** Identifies builds, and parses the status that each host publishes about its own. */
import { z } from 'zod';
import type { HostView } from '../../crdt/model.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import {
  textOrEmpty,
  numberOrZero,
  flagOrFalse,
  textOrNull,
  optional,
  orNull,
  parseAs,
  type Parsed,
} from '../../crdt/shapes.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const hashPattern = /^[0-9a-f]{64}$/;

/** The version and the hash are safe to use in a directory name. */
export const buildShape = z.object({
  version: z.string().regex(/^[A-Za-z0-9][A-Za-z0-9.+-]{0,63}$/),
  /** The hash in the bundle's `bundle.json`. */
  content: z.string().regex(hashPattern),
  /** The highest feature level that the build supports, if its `bundle.json` says so. */
  level: optional(z.number().positive()),
});
export type BuildId = Parsed<typeof buildShape>;

const stepStates = ['preparing', 'waiting', 'switching', 'observing', 'done', 'failed'] as const;

export const stepShape = z.object({
  request: z.string(),
  /** The `atMs` of the request. */
  atMs: numberOrZero,
  /** The content hash of the build that the request installs on this host. */
  content: textOrEmpty,
  state: z.enum(stepStates).catch('switching'),
  details: textOrEmpty,
});
export type Step = Parsed<typeof stepShape>;

const factShape = z.object({
  version: textOrEmpty,
  content: textOrNull,
  arch: textOrEmpty,
  installedBy: textOrEmpty,
  /** Whether the installer has set up this build as a systemd service. */
  isService: flagOrFalse,
  /** The version of the guard process, or null if the daemon is not connected to one. */
  guard: orNull(z.string().min(1)),
  /** Whether the guard process belongs to the same build as the daemon. */
  isGuardCurrent: flagOrFalse,
  previous: orNull(buildShape),
  step: orNull(stepShape),
});
export const upgradeTopic = defineFact(
  'upgrade',
  factShape.transform((fact) => ({ ...fact, content: parseAs(buildShape, fact)?.content ?? null })),
);
export type UpgradeFact = FactOf<typeof upgradeTopic>;

/** The feature levels of the releases whose bundles do not state one. */
const earlyLevels: ReadonlyMap<string, number> = new Map([
  ['0.1.0', 6],
  ['0.2.0', 7],
]);

/** Returns a version without its prerelease and build suffixes. */
export function releaseOf(version: string): string {
  return version.replace(/[-+].*/, '');
}

export function supportedLevel({ version, level }: BuildId): number | undefined {
  return level ?? earlyLevels.get(releaseOf(version));
}

export function formatBuild({
  version,
  content,
}: Pick<UpgradeFact, 'version' | 'content'>): string {
  return content === null ? version : `${version} (${content.slice(0, 8)})`;
}

export function isSwitching(step: Step | null | undefined): boolean {
  return step?.state === 'switching' || step?.state === 'observing';
}

export function versionOf(node: NodeApi, host: HostView): string {
  return node.fact(hostTopic, host.node)?.value.version || 'unknown';
}

/** Returns null if the host's release does not publish this status. */
export function upgradeFactOf(node: NodeApi, host: HostView): UpgradeFact | null {
  const fact = node.fact(upgradeTopic, host.node)?.value ?? null;
  // The status can outlive a downgrade to such a release. During a switch, the two versions differ briefly.
  return fact?.version === versionOf(node, host) || isSwitching(fact?.step) ? fact : null;
}
