/** Keeps a host out of an environment whose feature level its release does not support. */
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { levelOf, levelPointer } from '../../crdt/levels.ts';
import type { NodeApi } from '../node-api.ts';
import type { CheckRequest } from './join-wire.ts';
import { refused } from './member-record.ts';

export interface RequiredRelease {
  readonly level: number;
  /** The version of a host that supports the level, if one is known. */
  readonly version: string | undefined;
}

/** The last release that does not report its version and level when it joins. */
const unreported = { version: '0.1.0', level: 6 };

export function requiredRelease(node: NodeApi, env: string): RequiredRelease {
  const level = levelOf(node.reader(`env/${env}`).leaf('settings', levelPointer));
  const hosts = node.facts(hostTopic).map(({ value }) => value);
  return { level, version: hosts.find((host) => host.level >= level)?.version };
}

/** Throws JOIN_REFUSED if the joining host's release is too old for the environment. */
export function assertRelease(
  {
    version = unreported.version,
    level = unreported.level,
  }: Pick<CheckRequest, 'version' | 'level'>,
  env: string,
  required: RequiredRelease,
): void {
  if (level >= required.level) return;
  const wanted = required.version === undefined ? 'a newer release' : `Trellis ${required.version}`;
  throw refused(
    `Trellis ${version} supports feature levels up to ${level}, but environment ${env} is at level ${required.level}`,
    `install ${wanted} on the new host and join again, or run \`trellis invite\` on a host that has it`,
  );
}
