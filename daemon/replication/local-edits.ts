/**
 * Applies the edits that operators make on this host.
 *
 * An edit is written to disk before it is acknowledged or sent to peers. If that fails, the edit is reverted and its
 * session may not sign again, because a peer must never see two different edits with the same sequence number.
 */
import { hex, type SessionId } from '../../crdt/ids.ts';
import type { Edit, LeafPut } from '../../crdt/document/leaves.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { asClusterError, ClusterError } from '../base/errors.ts';
import type { DocName, EditReceipt, EditSession } from '../node-api.ts';
import type { Entry } from './chain-entry.ts';
import type { Journal } from './journal.ts';
import { diskFull, checkEditSize, rosterFull } from './write-errors.ts';
import type { ReplicaOptions } from './replica-options.ts';
import { withRunTimestamps } from './run-timestamps.ts';
import type { Snapshots } from './snapshots.ts';
import type { Sync, SyncOptions } from './sync.ts';
import { privilegesOfPuts } from '../../crdt/privileges/edits.ts';
import { isDeclaredSetting } from '../../crdt/privileges/settings.ts';
import { activeProjects, isAdminSession, mayWrite } from './access/permissions.ts';
import { pickPointer } from '../../crdt/document/conflicts.ts';
import type { Random } from '../base/ports.ts';
import { checkPutsLevel, levelOfEnv } from './level-checks.ts';
import { rulesIn } from '../../crdt/privileges/host-paths.ts';
import { ProjectScope } from '../../crdt/privileges/project-scope.ts';
import type { LeafSource } from '../../crdt/document/leaf-source.ts';

export interface LocalWriteParts extends Pick<SyncOptions, 'plans' | 'roster' | 'documents'> {
  readonly options: ReplicaOptions;
  readonly journal: Journal;
  readonly snapshots: Snapshots;
  readonly sync: Sync;
  /**
   * Starts replicating a login session's record, and returns the records that peers may not have yet. Returns null if
   * the limit on membership and login records has been reached.
   */
  publishSession(session: SessionId): readonly SignedBytes[] | null;
}

export class LocalEdits {
  readonly #parts: LocalWriteParts;

  constructor(parts: LocalWriteParts) {
    this.#parts = parts;
  }

  make(
    session: EditSession,
    doc: DocName,
    edit: Edit,
    done: (result: EditReceipt | ClusterError) => void,
  ): void {
    const { options, documents, journal, snapshots, sync } = this.#parts;
    const { clock, random } = options.ports;
    const refused = validateEdit(this.#parts, { session, mustSign: true }, doc, edit);
    if (refused !== null) return done(refused);
    const made = documents.create({
      doc,
      edit: withRunTimestamps(withPicks(edit, random), documents.document(doc), clock.wallMs()),
      session: session.id,
      sign: (bytes) => options.signer.sign(session.id, bytes),
      wallMs: clock.wallMs(),
    });
    if (made === null) return done({ hash: null, changed: 0 });
    const { entry, changed, touched } = made;
    const sessionRecords = this.#parts.publishSession(session.id) ?? [];
    options.onChange('document', touched, doc);
    journal.appendOwnEnvelope(entry, (error) => {
      if (error !== undefined) this.#revert(entry);
      // Even if this edit was written successfully, it has been reverted if writing the edit before it failed.
      const isLost = documents.entryByHash(entry.hash) === null;
      if (error !== undefined || isLost)
        return done(diskFull(error ?? new Error('the preceding change could not be written')));
      sync.spread({ r: sessionRecords, e: [entry] }, clock.monotonicMs(), null);
      snapshots.note([entry]);
      done({ hash: entry.hash, changed });
    });
  }

  /** Returns the result that `make` would give, without writing anything. */
  dryRun(
    session: EditSession,
    doc: DocName,
    edit: Edit,
    mustSign = true,
  ): EditReceipt | ClusterError {
    const { options, documents } = this.#parts;
    const refused = validateEdit(this.#parts, { session, mustSign }, doc, edit);
    const { puts } = withPicks(edit, options.ports.random);
    return refused ?? { hash: null, changed: documents.document(doc).differing(puts).length };
  }

  #revert(entry: Entry): void {
    const { options, documents } = this.#parts;
    // The edit may already have been reverted together with an earlier edit of the same session.
    if (documents.entryByHash(entry.hash) === null) return;
    const gone = documents.rollBack(entry);
    for (const { session } of gone) options.signer.retire(session);
    options.onChange('document', undefined, entry.doc);
  }
}

function validateEdit(
  parts: LocalWriteParts,
  { session, mustSign }: { readonly session: EditSession; readonly mustSign: boolean },
  doc: DocName,
  edit: Edit,
): ClusterError | null {
  const { roster, documents } = parts;
  const { ports, signer, level, config } = parts.options;
  if (session.expiresAtWallMs <= ports.clock.wallMs())
    return new ClusterError('LOGIN_REQUIRED', { action: 'a configuration change' });
  const projects = activeProjects(roster, session.id, doc);
  if (projects.length === 0 && !mayWrite(roster, session.id, doc))
    return new ClusterError('FORBIDDEN', { operator: session.operator, action: `edit ${doc}` });
  if (roster.quietSession(session.id) !== null && roster.isFull()) return rosterFull();
  try {
    // Check that the session can sign before applying the change, because a later failure would leave the change
    // applied but unsigned.
    if (mustSign) signer.sign(session.id, new Uint8Array());
  } catch (error) {
    return asClusterError(error);
  }
  // Privileges and feature levels apply only to environments, not to the cluster-wide document.
  if (!doc.startsWith('env/')) return checkEditSize(edit, config);
  const env = doc.slice('env/'.length);
  const levels = { env, needs: levelOfEnv(documents, env), knows: level };
  return (
    checkProjects(projects, documents.document(doc), session, edit) ??
    checkPrivileges(parts, session, env, edit) ??
    checkPutsLevel(edit.puts, documents.document(doc), levels) ??
    checkEditSize(edit, config)
  );
}

function checkProjects(
  projects: readonly string[],
  document: LeafSource,
  { operator }: EditSession,
  { puts }: Edit,
): ClusterError | null {
  const found = projects.length === 0 ? [] : new ProjectScope(projects, document).violations(puts);
  if (found.length === 0) return null;
  return new ClusterError('FORBIDDEN', { operator, action: found.slice(0, 5).join(', or to ') });
}

/** Checks that only admins make edits that give root-level access to hosts, whichever command the edit comes from. */
function checkPrivileges(
  { roster, documents, plans }: LocalWriteParts,
  session: EditSession,
  env: string,
  edit: Edit,
): ClusterError | null {
  if (isAdminSession(roster, session.id, env)) return null;
  const undeclared = edit.puts
    .filter(({ object, pointer }) => object === 'settings' && !isDeclaredSetting(pointer))
    .map(({ pointer }) => `the setting ${pointer} is not supported by this release`);
  const active = plans.current(env)?.committed.inputs;
  const document = documents.document(`env/${env}`);
  const privileges = privilegesOfPuts(edit.puts, document, rulesIn(document), active);
  const [first, ...more] = [...privileges, ...undeclared];
  if (first === undefined) return null;
  const others = more.length === 0 ? '' : `, and ${more.length} more`;
  const action = `change privileges on hosts (${first}${others})`;
  return new ClusterError('FORBIDDEN', { operator: session.operator, action });
}

/**
 * Adds a marker write to the edit for each conflict that it resolves, so that the resolution is recorded even if the
 * chosen value is already the current one.
 */
function withPicks(edit: Edit, random: Random): Edit {
  if (edit.picks === undefined || edit.picks.length === 0) return edit;
  const picks = edit.picks.map((id): LeafPut => ({
    object: 'settings',
    pointer: pickPointer(id),
    value: hex(random.bytes(8)),
  }));
  return { ...edit, puts: [...edit.puts, ...picks] };
}
