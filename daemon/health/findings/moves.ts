/**
 * Findings for instances that cannot move to their planned host, and for hosts whose instances reserve more resources
 * than the host has.
 */
import { instanceName, line, findingRanks, type Draft } from './draft.ts';
import {
  formatRemaining,
  todosOf,
  waitsForWindow,
  type DrainedHost,
  type WaitingMove,
} from '../state/remaining-instances.ts';
import type { Situation } from '../situation.ts';
import { objectRefs } from '../../base/problem.ts';

export function moveFindings({ moves, drained, overbooked }: Situation): readonly Draft[] {
  const hosts = new Set(drained.map(({ host }) => host.name));
  const own = moves.filter(
    ({ host, waitsFor, todo }) => !hosts.has(host) && (todo !== null || waitsFor === 'window'),
  );
  return [
    ...drained.flatMap(drainFinding),
    ...own.map(moveFinding),
    ...overbooked.map(({ host: { name }, text }) => ({
      rank: findingRanks.plans,
      id: `overbooked:${name}`,
      kind: 'host',
      subject: name,
      objects: [],
      text,
      todo: 'see `trellis plan advise`',
    })),
  ];
}

/**
 * Creates a finding if moving services off a drained host is blocked. There is none if the drain is making progress, or
 * if the remaining instances can never move.
 */
function drainFinding({ host: { name }, isDone, left }: DrainedHost): Draft[] {
  const held = left.filter(({ stays, todo }) => todo !== undefined || (stays && !isDone));
  if (held.length === 0) return [];
  const instances = held.map(({ instance }) => instanceName({ instance, host: name }));
  const todos = todosOf(held);
  // If no action is required, report the drain only when it is waiting for a maintenance window.
  if (todos.length === 0 && !held.some(waitsForWindow)) return [];
  return [
    {
      rank: findingRanks.plans,
      id: `drain:${name}`,
      kind: 'host',
      subject: name,
      objects: [...objectRefs('host', [name]), ...objectRefs('instance', instances)],
      text: line('its drain is blocked', formatRemaining(held)),
      todo:
        todos.length > 0
          ? todos.join('; ')
          : `wait for the maintenance window, or run \`trellis host drain ${name} --now\``,
    },
  ];
}

function moveFinding(move: WaitingMove): Draft {
  return {
    rank: findingRanks.plans,
    id: `move:${move.instance}`,
    kind: 'plan',
    subject: move.service,
    objects: objectRefs('instance', [instanceName(move)]),
    text: move.text,
    todo: move.todo ?? "wait for the maintenance window, or change the service's window",
  };
}
