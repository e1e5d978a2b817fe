/** Decides which of the selected hosts get which build, and explains why the others are skipped. */
import { formatBuild, isSwitching, releaseOf, type BuildId } from '../builds.ts';
import type { Upgrade } from '../request.ts';
import type { Member } from '../status.ts';

/** The build to switch to, the reason for skipping the host, or null if the host needs no change. */
export type Choice = BuildId | string | null;

const byHand = 'unpack the bundle there, stop the daemon and run `sh trellis/share/install.sh`';

const adviceByInstallation: Readonly<Record<string, string>> = {
  deb: 'it was installed from the Debian package; run `apt install ./trellis_VERSION_ARCH.deb` there',
  rpm: 'it was installed from the RPM package; run `dnf install ./trellis-VERSION.ARCH.rpm` there',
  npm: 'it was installed with npm; install the new package there with `npm install`, and restart the daemon and the guard',
  container: 'its daemon runs in a container; recreate the container from the new image',
  source:
    'it runs from a source checkout; update the checkout, and restart the daemon and the guard',
};

/** Returns why `trellis upgrade` cannot switch this host, or null if it can. */
function obstacle({ host, fact }: Member): string | null {
  if (host.liveness === 'dead') return 'it is offline; run this command again when it is back';
  if (fact === null) return `its release has no \`trellis upgrade\`; ${byHand}`;
  if (fact.installedBy !== 'bundle')
    return adviceByInstallation[fact.installedBy] ?? 'it was not installed from a bundle';
  return fact.isService ? null : `its daemon is not a systemd service; ${byHand}`;
}

export function chooseUpgrade(
  member: Member,
  builds: ReadonlyMap<string, BuildId>,
  { mayDowngrade }: { readonly mayDowngrade: boolean },
): Choice {
  const { fact } = member;
  const build = builds.get(fact?.arch ?? '');
  if (fact !== null && build !== undefined) {
    const isCurrent =
      fact.installedBy === 'bundle'
        ? fact.content === build.content && fact.isGuardCurrent && !isSwitching(fact.step)
        : fact.version === build.version && fact.guard === build.version;
    if (isCurrent) return null;
    if (!mayDowngrade && isDowngrade(fact, build))
      return (
        obstacle(member) ??
        `it runs the newer release ${fact.version}; to downgrade it, name a version with --release or a bundle with --to`
      );
  }
  return obstacle(member) ?? build ?? `there is no bundle for ${fact?.arch}; add one with --to`;
}

export function choosePrevious(member: Member): Choice {
  const missing = 'it has no previous build to return to; use `trellis upgrade --to BUNDLE`';
  return obstacle(member) ?? member.fact?.previous ?? missing;
}

/**
 * Chooses for a rollback that names no hosts. It reverts every host that runs a build of the latest upgrade. If that
 * was itself a rollback, it only completes it, so that repeating the command does not go forward again.
 */
export function chooseRevert(member: Member, latest: Upgrade): Choice {
  const content = member.fact?.content;
  if (latest.isRollback) {
    const target = latest.targets.get(member.host.id);
    const isPending = target?.content !== content || isSwitching(member.fact?.step);
    return target !== undefined && isPending ? (obstacle(member) ?? target) : null;
  }
  const isUpgraded = [...latest.targets.values()].some((target) => target.content === content);
  return isUpgraded ? choosePrevious(member) : null;
}

export function describeSwitch({ host, fact }: Member, build: BuildId): string {
  if (fact === null || fact.content === build.content)
    return `${host.name}: complete the switch to ${formatBuild(build)}`;
  return `${host.name}: ${formatBuild(fact)} -> ${formatBuild(build)}${isDowngrade(fact, build) ? ', a downgrade' : ''}`;
}

function isDowngrade(from: Pick<BuildId, 'version'>, to: BuildId): boolean {
  return releaseOf(to.version).localeCompare(releaseOf(from.version), 'en', { numeric: true }) < 0;
}
