/**
 * The verdict on whether a project survives the loss of a host or a site, and its text. The CLI and the web UI load this file, so
 * keep its imports light. The types are public API: add fields, but never change or remove one.
 */
import { count } from '../../crdt/listed.ts';

export const protectionStates = ['protected', 'preparing', 'unprotected'] as const;

export interface Protection {
  /** The project. For a service or storage that belongs to none, its own name. */
  readonly project: string;
  /** Set if it is a service or storage that belongs to no project. */
  readonly isStandalone?: true;
  /** `preparing` means that the project is not protected yet, and that no action is needed. */
  readonly state: (typeof protectionStates)[number];
  /** The hosts that are ready to take over its exclusive services. */
  readonly standbys: readonly string[];
  /** The most important reason is first. Empty if the project is protected. */
  readonly reasons: readonly ProtectionReason[];
  /** Whether it also runs again after the loss of all hosts of any one site. Omitted unless hosts are in several sites. */
  readonly survivesSite?: boolean;
  /** The sites whose loss it would not survive. Omitted if there are none, or if it is `unprotected` anyway. */
  readonly fatalSites?: readonly string[];
  /** Why it is less protected than it could be. These do not affect `state`. Omitted if there are none. */
  readonly limits?: readonly ProtectionReason[];
}

/**
 * - `configured`: follows from the file or the size of the environment. It raises no alert.
 * - `suspended`: an operator has suspended failover for maintenance. `status` fails at once.
 * - `lost`: needs an operator, and raises the alert `no-failover`.
 * - `known`: a freeze or drain, or a problem that has its own finding, such as an offline host.
 * - `preparing`: only takes time. It raises the alert if it takes too long.
 */
export const reasonKinds = ['configured', 'suspended', 'lost', 'known', 'preparing'] as const;

export interface ProtectionReason {
  /** Codes are a stable API; the texts are not. */
  readonly code: string;
  readonly kind: (typeof reasonKinds)[number];
  /** The project, storage or service that the reason is about. */
  readonly subject: string;
  /** A phrase that follows the subject, such as 'stays on h1 because it mounts /srv/media'. */
  readonly text: string;
  readonly remedy: string;
}

/** The code of the alert and the finding for a project that has lost its protection. */
export const noFailoverCode = 'no-failover';

/** Whether the reason's text can also follow a list of subjects, as those that begin with 'cannot' do. */
export function fitsSeveral({ code, kind }: ProtectionReason): boolean {
  const codes = ['single-host', 'no-quorum', 'no-capacity', 'parked', 'plugin-error'];
  return codes.includes(code) || (code === 'no-standby' && kind !== 'preparing');
}

/** Counts the projects, as in '3 projects: 2 protected'. Returns null if there are none. */
export function formatProtectionTotals(all: readonly Protection[]): string | null {
  const projects = all.filter(({ isStandalone }) => isStandalone !== true);
  if (projects.length === 0) return null;
  const { protected: ready = [], preparing = [] } = Object.groupBy(projects, ({ state }) => state);
  const more = preparing.length === 0 ? '' : `, ${preparing.length} preparing`;
  const hasSites = projects.some(({ survivesSite }) => survivesSite !== undefined);
  const ofSites = hasSites
    ? `, ${projects.filter(({ survivesSite }) => survivesSite).length} against the loss of a site`
    : '';
  return `${count(projects.length, 'project')}: ${ready.length} protected${ofSites}${more}`;
}

export function formatReason({ subject, text, kind, remedy }: ProtectionReason): string {
  return `${subject} ${text}${kind === 'preparing' ? '' : `; ${remedy}`}`;
}

/** A reason why a project may not survive the loss of a host. Codes are a stable API; the sentences are not. */
export interface Obstacle {
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
}

/** Converts reasons to the sentences of `survival.obstacles` and `project show`. */
export function toObstacles(reasons: readonly ProtectionReason[]): readonly Obstacle[] {
  return reasons.map(({ code, subject, text, remedy }) => ({
    code,
    message: `${subject} ${text}.`,
    remedy: `${remedy.charAt(0).toUpperCase()}${remedy.slice(1)}.`,
  }));
}
