/** The explorer's own record of the hosts, which does not depend on what Trellis reports. */
import type { Edit } from './edits.ts';
import type { Project } from './projects.ts';
import { envOf, hostsOf, rentedHost, type Setup } from './setup.ts';

export interface HostState {
  readonly name: string;
  readonly env: string;
  readonly site: string | undefined;
  isMember: boolean;
  /** Whether the host was removed without leaving, so that it still has its old identity. */
  isRemoved: boolean;
  isOn: boolean;
  hasDaemon: boolean;
  isDiskFull: boolean;
  hasStartedOnFullDisk: boolean;
  isPluginBroken: boolean;
  isIsolated: boolean;
}

export class State {
  readonly setup: Setup;
  readonly hosts: readonly HostState[];
  readonly canJump: boolean;
  /** The host on which each project's database last responded. */
  readonly primaries = new Map<Project, string>();
  /** The last output of `storage ls` named this quarantined data, as the arguments 'STORAGE DATA --host HOST'. */
  quarantined: readonly string[] = [];
  /** The hosts that `storage ls` last listed for `shop`. It is asked only in clusters with more hosts than copies. */
  copies: readonly string[] = [];
  /** Whether the rented host has data that nobody has agreed to lose. */
  mustKeepNotes = false;
  /** The edits in the operator's files, for each project whose files have ever been edited. */
  readonly edits = new Map<Project, readonly Edit[]>();
  hasEditedImage = false;
  /** Whether a step has offered another version of `shop`. */
  hasOtherVersions = false;
  /** The settings of `shop` that were changed last. Null if the outcome of a change is unknown. */
  readonly settings = new Map<string, string | null>();
  /** The projects that an automatic deployment or rollback may restart at any time. */
  readonly autoUpdated = new Set<string>();
  /** Projects that a `down` or `stop` has named, whether or not it has reached every host. */
  readonly takenDown = new Set<string>();
  isWriting = true;
  writeEveryMs = 2_000;

  constructor(setup: Setup, canJump: boolean) {
    this.setup = setup;
    this.canJump = canJump;
    const rented = setup.extras.includes('provider')
      ? [{ name: rentedHost, env: 'prod', site: undefined }]
      : [];
    this.hosts = [...hostsOf(setup), ...rented].map(({ name, env, site }) => ({
      name,
      env,
      site,
      isMember: false,
      isRemoved: false,
      isOn: false,
      hasDaemon: false,
      isDiskFull: false,
      hasStartedOnFullDisk: false,
      isPluginBroken: false,
      isIsolated: false,
    }));
  }

  host(name: string): HostState | undefined {
    return this.hosts.find((host) => host.name === name);
  }

  members(env?: string): readonly HostState[] {
    return this.hosts.filter((host) => host.isMember && (env === undefined || host.env === env));
  }

  /** Returns the members on which a command can run. */
  usable(env?: string): readonly HostState[] {
    return this.members(env).filter(({ hasDaemon, name }) => hasDaemon && name !== rentedHost);
  }

  envOf(project: Project): string {
    return envOf(this.setup, project);
  }

  projectsOf(env: string): readonly Project[] {
    return this.setup.projects.filter((project) => this.envOf(project) === env);
  }
}

/** Thrown when a check fails. */
export class Violation extends Error {
  readonly check:
    | 'Setup'
    | 'Writes'
    | 'Data identity'
    | 'Deployment'
    | 'Settings'
    | 'Outcome'
    | 'Restore'
    | 'Secrets'
    | 'Fork'
    | 'Git'
    | 'Rental'
    | 'Truth'
    | 'Advice'
    | 'Protection'
    | 'Preview'
    | 'Neighbors'
    | 'Recovery'
    | 'Witness'
    | 'Crash';

  constructor(check: Violation['check'], message: string) {
    super(message);
    this.check = check;
  }
}
