/** Identifies builds, and parses the status that each host publishes about its own. */
import { enumOr, fieldsOf, numberOr, textOr } from '../../crdt/facts/fact-fields.ts';
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';

export const upgradeTopic = 'upgrade';

export interface BuildId {
  readonly version: string;
  /** The hash in the bundle's `bundle.json`. */
  readonly content: string;
  /** The highest feature level that the build supports, if its `bundle.json` says so. */
  readonly level?: number;
}

const stepStates = ['preparing', 'waiting', 'switching', 'observing', 'done', 'failed'] as const;

/** A host's progress with one request. */
export interface Step {
  readonly request: string;
  /** The `atMs` of the request. */
  readonly atMs: number;
  /** The content hash of the build that the request installs on this host. */
  readonly content: string;
  readonly state: (typeof stepStates)[number];
  readonly details: string;
}

export interface UpgradeFact {
  readonly version: string;
  readonly content: string | null;
  readonly arch: string;
  readonly installedBy: string;
  /** Whether the installer has set up this build as a systemd service. */
  readonly isService: boolean;
  /** The version of the guard process, or null if the daemon is not connected to one. */
  readonly guard: string | null;
  /** Whether the guard process belongs to the same build as the daemon. */
  readonly isGuardCurrent: boolean;
  readonly previous: BuildId | null;
  readonly step: Step | null;
}

export const hashPattern = /^[0-9a-f]{64}$/;

/** Returns null unless both fields are valid, and therefore safe to use in a directory name. */
export function parseBuildId(value: unknown): BuildId | null {
  const fields = fieldsOf(value);
  const [version, content] = [textOr(fields['version']), textOr(fields['content'])];
  const isValid = /^[A-Za-z0-9][A-Za-z0-9.+-]{0,63}$/.test(version) && hashPattern.test(content);
  const level = numberOr(fields['level']);
  return isValid ? { version, content, ...(level > 0 && { level }) } : null;
}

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

export function parseStep(value: unknown): Step | null {
  const fields = fieldsOf(value);
  if (typeof fields['request'] !== 'string') return null;
  return {
    request: fields['request'],
    atMs: numberOr(fields['atMs']),
    content: textOr(fields['content']),
    state: enumOr(fields['state'], stepStates, 'switching'),
    details: textOr(fields['details']),
  };
}

export function isSwitching(step: Step | null | undefined): boolean {
  return step?.state === 'switching' || step?.state === 'observing';
}

export function versionOf(node: NodeApi, host: HostView): string {
  return textOr(fieldsOf(node.fact(hostTopic, host.node)?.value)['version'], 'unknown');
}

/** Returns null if the host's release does not publish this status. */
export function upgradeFactOf(node: NodeApi, host: HostView): UpgradeFact | null {
  const fields = fieldsOf(node.fact(upgradeTopic, host.node)?.value);
  const version = versionOf(node, host);
  const step = parseStep(fields['step']);
  // The status can outlive a downgrade to such a release. During a switch, the two versions differ briefly.
  if (fields['version'] !== version && !isSwitching(step)) return null;
  return {
    version: textOr(fields['version']),
    content: parseBuildId(fields)?.content ?? null,
    arch: textOr(fields['arch']),
    installedBy: textOr(fields['installedBy']),
    isService: fields['isService'] === true,
    guard: textOr(fields['guard']) || null,
    isGuardCurrent: fields['isGuardCurrent'] === true,
    previous: parseBuildId(fields['previous']),
    step,
  };
}
