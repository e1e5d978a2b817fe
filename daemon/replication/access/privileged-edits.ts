/**
 * Blocks received edits in which a non-admin operator gives root-level access to hosts, or a limited one leaves their
 * projects. An unmodified daemon would not sign such edits.
 * Each edit is checked against the configuration that its author saw, so all hosts agree.
 */
import type { DecodedChange } from '../../../crdt/document/document.ts';
import type { LeafPut, LeafReader } from '../../../crdt/document/leaves.ts';
import type { Hash, ObjectId } from '../../../crdt/ids.ts';
import { mayGrantPrivilege, privilegesOfPuts } from '../../../crdt/privileges/edits.ts';
import type { DocState, Ready } from '../doc-state.ts';
import { partitionValid } from './revoked-edits.ts';
import {
  levelOf,
  levelPointer,
  ownersLevel,
  permissionsLevel,
  privilegesLevel,
} from '../../../crdt/levels.ts';
import { rulesIn } from '../../../crdt/privileges/host-paths.ts';
import type { Rules } from '../../../crdt/privileges/privilege.ts';
import { ProjectScope } from '../../../crdt/privileges/project-scope.ts';

export interface PrivilegeRules {
  isAdmin(edit: Ready): boolean;
  projectsOf(edit: Ready): readonly string[];
  /** Called once for each blocked edit. */
  onForbidden(edit: Ready, privileges: readonly string[]): void;
}

/**
 * Filters out edits in which a non-admin gives root-level access to hosts, and the edits that depend on them. `ready`
 * must be in dependency order. An edit whose dependencies are not applied yet waits for the next round. An edit is
 * allowed if an admin's edit depends on it, because the admin's host may have accepted it before this check was
 * enabled.
 */
export function withoutForbidden(
  state: DocState,
  ready: readonly Ready[],
  rules: PrivilegeRules,
): readonly Ready[] {
  const level = levelOf(state.document.leaf('settings', levelPointer));
  const [isChecked, checksOwners] = [level >= privilegesLevel, level >= ownersLevel];
  const approved = new Set(partitionValid(ready, (one) => rules.isAdmin(one)).kept);
  const isAllowed = (edit: Ready): boolean => {
    const parked = state.parked.get(edit.hash);
    const projects = rules.projectsOf(edit);
    const mayGrant = isChecked && edit.change.ops.some(({ key }) => mayGrantPrivilege(key));
    if (approved.has(edit) || (projects.length === 0 && !mayGrant)) return true;
    // The edit is checked again when a permission of its author arrives after it.
    if (parked === undefined || parked.forbiddenFor === String(projects)) return false;
    if (!edit.deps.every((dep) => state.has(dep))) return false;
    const before = state.document.sourceAt(edit.deps);
    const puts = putsOf(state, edit.change);
    const privileges = [
      ...privilegesOfPuts(puts, before, sharedRules(state.document, before)),
      ...(projects.length === 0
        ? []
        : new ProjectScope(projects, before, { checksOwners }).violations(puts)),
    ];
    if (privileges.length === 0) return true;
    parked.forbiddenFor = String(projects);
    rules.onForbidden(edit, privileges);
    return false;
  };
  const held = new Set<Hash>();
  const heldSessions = new Set<string>();
  return ready.filter((edit) => {
    const isBehind = heldSessions.has(edit.session) || edit.deps.some((dep) => held.has(dep));
    if (!isBehind && isAllowed(edit)) return true;
    held.add(edit.changeHash);
    heldSessions.add(edit.session);
    return false;
  });
}

/** Returns the rules that every host of the environment applies. `seen` is the configuration that the author saw. */
export function sharedRules(document: LeafReader, seen: LeafReader = document): Rules {
  return levelOf(document.leaf('settings', levelPointer)) < permissionsLevel ? null : rulesIn(seen);
}

function putsOf({ document }: DocState, { ops }: DecodedChange): readonly LeafPut[] {
  const created = new Map(
    ops.flatMap(({ action, id, key }) => (action === 'makeMap' ? [[id, key as ObjectId]] : [])),
  );
  return ops.flatMap(({ action, obj, key, value }) => {
    const object = action === 'set' ? (created.get(obj) ?? document.containerOfOp(obj)) : null;
    return object === null ? [] : [{ object, pointer: key, value }];
  });
}
