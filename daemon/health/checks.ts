/** Runs the checks that plugins declare in their `hooks.ts`. */
import { operationHooks } from '../../plugins/generated/hooks.ts';
import type { NodeApi } from '../node-api.ts';
import type { BackgroundWork, Check } from '../operations/operation-hooks.ts';
import type { Problem } from './problem.ts';
import type { HostRow } from '../operations/hosts/host-answers.ts';
import { stoppedNotes } from '../operations/hosts/stopped-roles.ts';

export function pluginChecks(): readonly Check[] {
  return operationHooks.flatMap(({ checks = [] }) => checks);
}

export function alertChecks(): readonly Check[] {
  return pluginChecks().filter(({ severity }) => severity !== 'notice');
}

export function problemsOf(check: Check, node: NodeApi, nowMs: number): readonly Problem[] {
  const { code, severity } = check;
  return check.find(node, nowMs).map((symptom) => ({ code, severity, objects: [], ...symptom }));
}

export function hostNotes(node: NodeApi, id: string, nowMs: number): Pick<HostRow, 'notes'> {
  const host = node.hosts().find((one) => one.id === id);
  if (host === undefined) return {};
  const notes = [
    ...operationHooks.flatMap((hooks) => hooks.hostNotes?.(node, host, nowMs) ?? []),
    ...stoppedNotes(host),
  ];
  return notes.length === 0 ? {} : { notes };
}

/** Whether `status` ignores the alerts of this kind. */
export function isAdvisory(kind: string): boolean {
  return pluginChecks().some((check) => check.code === kind && check.isAdvisory === true);
}

export function backgroundWork(node: NodeApi): readonly BackgroundWork[] {
  return operationHooks.flatMap((hooks) => hooks.backgroundWork?.(node) ?? []);
}
