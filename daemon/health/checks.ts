/** Runs the checks that plugins declare in their `hooks.ts`. */
import { operationHookOwners, operationHooks } from '../../plugins/generated/hooks.ts';
import type { NodeApi } from '../node-api.ts';
import type { OperationHooks } from '../operations/operation-hooks.ts';
import type { HookResult } from '../base/plugin-calls.ts';
import { problemOf, type Problem, type BackgroundWork } from '../base/problem.ts';
import type { HostRow } from '../answers/host.ts';
import { stoppedNotes } from './state/stopped-roles.ts';
import type { Check } from './check.ts';
import { problemTable } from '../base/problem-codes/table.ts';

export function pluginChecks(): readonly Check[] {
  return operationHooks.flatMap(({ checks = [] }) => checks);
}

export function raisesAlerts({ code, isNotice }: Check): boolean {
  return isNotice !== true && problemTable[code].severity !== 'notice';
}

/**
 * Calls a hook of every plugin that has it, for a view. A hook that fails is reported, and its last result stands in
 * for it, so that the failure does not look like a recovery.
 */
export function collectFromHooks<Name extends keyof OperationHooks, T>(
  node: NodeApi,
  [name, task]: readonly [hook: Name, task: string],
  run: (hook: NonNullable<OperationHooks[Name]>) => readonly T[],
): readonly T[] {
  return operationHooks.flatMap((hooks, index) => {
    const hook = hooks[name];
    return hook === undefined ? [] : (callHook(node, index, task, () => run(hook)).value ?? []);
  });
}

/** Calls a hook of the plugin at `index` in `operationHooks`. */
export function callHook<T>(
  node: NodeApi,
  index: number,
  task: string,
  run: () => T,
): HookResult<T> {
  return callPlugin(node, operationHookOwners[index]!, task, run);
}

/** Runs a plugin's code for a view, and reports its error as that plugin's. */
export function callPlugin<T>(
  node: NodeApi,
  plugin: string,
  task: string,
  run: () => T,
): HookResult<T> {
  const named = node.env === node.homeEnv ? task : `${task} for ${node.env}`;
  return node.pluginCalls.call(plugin, named, run);
}

/** Runs the chosen checks. One that fails keeps its last problems, as in `collectFromHooks`. */
export function checkedProblems(
  node: NodeApi,
  nowMs: number,
  isChosen: (check: Check) => boolean,
): readonly Problem[] {
  return operationHooks.flatMap(({ checks = [] }, index) =>
    checks.flatMap((check, position) => {
      if (!isChosen(check)) return [];
      const isFirst = checks.findIndex(({ code }) => code === check.code) === position;
      const task = `the check ${check.code}${isFirst ? '' : ` #${position + 1}`}`;
      return callHook(node, index, task, () => problemsOf(check, node, nowMs)).value ?? [];
    }),
  );
}

/** Throws if the check does. */
export function problemsOf(check: Check, node: NodeApi, nowMs: number): readonly Problem[] {
  const notice = check.isNotice && ({ severity: 'notice' } as const);
  return check.find(node, nowMs).map((symptom) => problemOf(check.code, { ...notice, ...symptom }));
}

export function hostNotes(node: NodeApi, id: string, nowMs: number): Pick<HostRow, 'notes'> {
  const host = node.hosts().find((one) => one.id === id);
  if (host === undefined) return {};
  const notes = [
    ...collectFromHooks(node, ['hostNotes', `describing host ${host.name}`], (describe) =>
      node
        .hosts()
        .filter((one) => one.id === id)
        .flatMap((one) => describe(node, one, nowMs)),
    ),
    ...stoppedNotes(host),
  ];
  return notes.length === 0 ? {} : { notes };
}

export function backgroundWork(node: NodeApi): readonly BackgroundWork[] {
  return collectFromHooks(node, ['backgroundWork', 'listing its work'], (list) => list(node));
}
