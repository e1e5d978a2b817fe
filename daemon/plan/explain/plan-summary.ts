/** Summarizes the effect of a plan in one sentence. All functions in this module are pure. */
import type { PlanStep, StepEffect } from '../../../crdt/plan.ts';
import { count, listed } from '../../../crdt/listed.ts';
import type { Interruption } from './interruptions.ts';

/**
 * Returns a summary such as '2 instances are recreated, 1 moves, 1 is new; db is down, no other
 * downtime'. `displaced` lists services that no longer fit on any host, even if they were already down. `objects` lists
 * changed objects that affect no instance.
 */
export function summaryOf(
  steps: readonly PlanStep[],
  interrupts: readonly Interruption[],
  displaced: readonly string[] = [],
  objects: readonly {
    readonly name: string;
    readonly newSecrets?: number;
    readonly loss?: string;
  }[] = [],
): string {
  const ofInstances = steps.filter(({ object }) => object === undefined);
  const ofStorage = steps.filter(({ object }) => object === 'storage');
  const secrets = objects.reduce((sum, { newSecrets = 0 }) => sum + newSecrets, 0);
  const parts = [
    ...counted(ofInstances, ['instance', 'instances'], instanceVerbs),
    ...counted(ofStorage, ['storage', 'storages'], storageVerbs),
    ...(secrets === 0 ? [] : [`${count(secrets, 'secret is', 'secrets are')} new`]),
    ...clause(
      objects.flatMap(({ name, newSecrets }) => (newSecrets === undefined ? name : [])),
      ['changes', 'change'],
    ),
  ];
  if (parts.length === 0) return 'nothing changes';
  const losses = objects.flatMap(({ loss }) => loss ?? []);
  return `${parts.join(', ')}; ${describeDowntime(interrupts, displaced, losses)}`;
}

type Forms = readonly [one: string, more: string];
type Verbs = Readonly<Partial<Record<StepEffect, Forms>>>;

const instanceVerbs: Verbs = {
  anew: ['is recreated', 'are recreated'],
  change: ['is updated in place', 'are updated in place'],
  move: ['moves', 'move'],
  start: ['starts again', 'start again'],
  add: ['is new', 'are new'],
  stop: ['stops', 'stop'],
  remove: ['is removed', 'are removed'],
};

const storageVerbs: Verbs = {
  add: ['is new', 'are new'],
  change: ['changes', 'change'],
  remove: ['is removed', 'are removed'],
};

/** Returns a clause such as 'db and wal stop', or nothing if there are no names. */
function clause(names: readonly string[], [one, more]: Forms, rest = ''): string[] {
  return names.length === 0 ? [] : [`${listed(names)} ${names.length === 1 ? one : more}${rest}`];
}

/** Counts plan steps by effect, as in ['2 instances are recreated', '1 moves']. Only the first phrase includes the noun. */
function counted(steps: readonly PlanStep[], noun: Forms, verbs: Verbs): readonly string[] {
  const counts = Object.entries(verbs)
    .map(([effect, forms]) => ({
      forms,
      total: steps.filter((one) => one.effect === effect).length,
    }))
    .filter(({ total }) => total > 0);
  return counts.map(({ forms, total }, index) => {
    const form = total === 1 ? 0 : 1;
    return [total, ...(index === 0 ? [noun[form]] : []), forms[form]].join(' ');
  });
}

function describeDowntime(
  interrupts: readonly Interruption[],
  displaced: readonly string[],
  losses: readonly string[],
): string {
  const still = interrupts.filter(({ standsStill }) => standsStill);
  const ending = still.filter(({ comesBack }) => !comesBack);
  const pausing = still.filter(({ comesBack }) => comesBack);
  const homeless = displaced.filter((name) => still.every(({ service }) => service !== name));
  if (still.length + homeless.length + losses.length === 0) return 'no downtime';
  const namesOf = (some: readonly Interruption[]): string[] => some.map(({ service }) => service);
  return [
    ...losses,
    ...clause(homeless, ['does', 'do'], ' not fit on any host'),
    ...clause(namesOf(ending), ['stops', 'stop']),
    ...clause(namesOf(pausing), ['is', 'are'], ' down'),
    'no other downtime',
  ].join(', ');
}
