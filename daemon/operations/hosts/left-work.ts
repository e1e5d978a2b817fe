/** Work that is still on a drained host: each instance with the reason, for the command that drains and for `status`. */
import { compareText } from '../../../crdt/codec.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { andMore } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import type { NodeApi } from '../../node-api.ts';
import { isHurried } from '../../plan/held-moves.ts';
import { carefulIn, freezeOf, subjectOf } from '../../plan/move-holds.ts';
import type { Move } from '../../plan/move-holds.ts';
import { waitWords } from '../../plan/windows.ts';
import type { WallTime } from '../../plan/windows.ts';
import type { LeftWork } from './host-answers.ts';
import { exclusiveServices, hostState, instancesOf } from './host-rows.ts';
import { successorTodo, successorWords } from './successors.ts';

/** After so long a drain may have been forgotten. */
const forgottenMs = 24 * 3_600_000;
const namedMax = 3;

const noOtherHost = 'no other host can take it';
const homeless = `stays: ${noOtherHost}`;
const frozen = 'stays while';
const hurry = '(--now)';
const finishing = 'goes on until its run is over, which --now ends';
const ending = 'ends with its last connection';
/** Of a successor: a large image, and a program that takes long to start, say nothing new for minutes. */
const comingWords = ['(pulling)', '(starting)'] as const;

/** Will the instance end by itself, though nothing new may be heard of it for long? */
export function isUnderWay({ reason }: LeftWork): boolean {
  return (
    reason === ending || reason === finishing || comingWords.some((words) => reason.endsWith(words))
  );
}

/** By name; nothing of what has ended. */
export function leftWorkOn(node: NodeApi, host: HostView, time: WallTime): readonly LeftWork[] {
  const exclusive = exclusiveServices(node);
  return instancesOf(node, host)
    .instances.filter(({ state }) => state !== 'exited')
    .map((fact): LeftWork => {
      const held = exclusive.get(fact.service);
      const isHeld = held !== undefined && held.holder?.host === host.id;
      return { instance: fact.instance, ...reasonOf(node, host, { fact, isHeld, time }) };
    })
    .toSorted((a, b) => compareText(a.instance, b.instance));
}

function reasonOf(
  node: NodeApi,
  host: HostView,
  {
    fact,
    isHeld,
    time,
  }: { readonly fact: InstanceFact; readonly isHeld: boolean; readonly time: WallTime },
): Omit<LeftWork, 'instance'> {
  const { plan, inputs } = node.committedPlan() ?? {};
  const place = plan?.placements.find(
    ({ serviceName, slot }) => serviceName === fact.service && slot === fact.slot,
  );
  const service = inputs?.services.find(({ name }) => name === fact.service);
  const move =
    service === undefined || inputs === undefined
      ? null
      : { service, from: host, inputs, view: node.envView() };
  const title = (move === null ? null : subjectOf(move))?.title;
  if (place?.host === host.id && title !== undefined && !isHeld && fact.state !== 'running')
    return { stays: true, reason: 'stays as a standby' };
  // A lease may be held elsewhere than the plan has it, and has no other host to go to all the same.
  const why =
    place?.host === host.id
      ? whyItStays(plan, `${title ?? fact.service} stays on ${host.name}`)
      : isHeld && whyItStays(plan, `${title} stays on`) === noOtherHost
        ? noOtherHost
        : null;
  if (why === noOtherHost) {
    const todo = `give it another host, or end the drain with \`trellis host undrain ${host.name}\``;
    return { stays: true, reason: homeless, todo };
  }
  if (place?.host === host.id)
    return { stays: true, reason: `stays: ${why ?? unplanned(inputs, host)}` };
  const hold = move !== null && (isHeld || title === undefined) ? holdOf(move, time) : null;
  if (hold !== null && isHeld) return hold;
  const isRunning = fact.run !== undefined && fact.state === 'running';
  if (isHeld && isRunning && !isHurried(node.envView(), host.id))
    return { stays: false, reason: finishing };
  if (isHeld) return { stays: false, reason: 'is handed over' };
  if (fact.isLeaving === true || place === undefined) return { stays: false, reason: ending };
  const target = node.hosts().find(({ id }) => id === place.host);
  const next =
    target === undefined
      ? undefined
      : instancesOf(node, target).instances.find(({ instance }) => instance === fact.instance);
  const todo = successorTodo(next, host);
  if (hold !== null && todo === null) return hold;
  const reason = `serves until ${target?.name ?? place.host} does${successorWords(next)}`;
  return { stays: false, reason, ...(todo === null ? {} : { todo }) };
}

/** Null: neither a freeze nor a window holds the move. */
function holdOf(move: Move, time: WallTime): Omit<LeftWork, 'instance'> | null {
  const freeze = freezeOf(move);
  if (freeze !== null)
    return {
      stays: true,
      reason: `${frozen} ${freeze.why}`,
      todo: `end that with \`${freeze.command}\``,
    };
  const [opens] = carefulIn(move).flatMap((one) => waitWords(one, move.view, time) ?? []);
  return opens === undefined ? null : { stays: true, reason: `waits for ${opens} ${hurry}` };
}

/** Of a warning of the plan, such as 'db stays on h1 although the host is drained: it may not be moved'. */
function whyItStays(plan: Plan | undefined, begin: string): string | null {
  const warning = plan?.warnings.find(
    (text) => text.startsWith(`${begin}:`) || text.startsWith(`${begin} `),
  );
  return warning === undefined ? null : warning.slice(warning.indexOf(': ') + 2);
}

/** Why an instance stays of which the plan does not warn. */
function unplanned(inputs: PlanInputs | undefined, { id }: HostView): string {
  return inputs?.hosts.find((host) => host.id === id)?.isDrained === true
    ? 'it is bound to this host'
    : 'no plan knows of the drain yet, see `trellis plan`';
}

/** Should the instance leave, and has no host to go to? */
export function isHomeless({ reason }: LeftWork): boolean {
  return reason === homeless;
}

/** Is the instance to leave, and does a window, a freeze or its run keep it? */
export function isHeldUp(one: LeftWork): boolean {
  return waitsForWindow(one) || one.reason === finishing || one.reason.startsWith(frozen);
}

export function waitsForWindow({ reason }: LeftWork): boolean {
  return reason.endsWith(hurry);
}

/** The next steps for all of them, each once. */
export function todosOf(left: readonly LeftWork[]): readonly string[] {
  return [...new Set(left.flatMap(({ todo }) => todo ?? []))].slice(0, namedMax);
}

/** 'site-0 serves until h3 does, db-0 stays: its files are there and 4 more'. */
export function leftWords(left: readonly LeftWork[]): string {
  const named = left.slice(0, namedMax).map(({ instance, reason }) => `${instance} ${reason}`);
  return `${named.join(', ')}${andMore(left.length - namedMax)}`;
}

/** A host that answers, and that an operator has drained. */
export interface DrainedHost {
  readonly host: HostView;
  /** False: work that is to leave is still there. */
  readonly isDone: boolean;
  /** Null: its terms do not say. */
  readonly sinceMs: number | null;
  /** The drain ends by itself when the host has started again. */
  readonly endsWithBoot: boolean;
  readonly left: readonly LeftWork[];
}

export function drainedHosts(node: NodeApi, time: WallTime): readonly DrainedHost[] {
  const settings = node.envView().hosts;
  return node.hosts().flatMap((host) => {
    const { isDrained = false, drain = {} } = settings.get(host.id) ?? {};
    if (!isDrained || !host.isDrained || host.env !== node.env) return [];
    const state = hostState(node, host);
    if (state !== 'drained' && state !== 'draining') return [];
    return {
      host,
      isDone: state === 'drained',
      sinceMs: drain.sinceMs ?? null,
      endsWithBoot: drain.boot !== undefined,
      left: leftWorkOn(node, host, time),
    };
  });
}

/** One line for each on which something stays, or whose drain may have been forgotten. */
export function drainRemarks(drained: readonly DrainedHost[], wallMs: number): readonly string[] {
  return drained.flatMap(({ host: { name }, isDone, sinceMs, left }) => {
    const stays = left.filter((one) => one.stays);
    const words = [leftWords(stays), ...todosOf(stays)].join('; ');
    const lastsMs = wallMs - (sinceMs ?? wallMs);
    const days = Math.floor(lastsMs / 86_400_000);
    return [
      ...(stays.length === 0
        ? []
        : [isDone ? `host ${name} is drained, and ${words}` : `left on ${name}: ${words}`]),
      ...(lastsMs < forgottenMs
        ? []
        : [
            `host ${name} has been drained for ${days === 1 ? 'a day' : `${days} days`}: \`trellis host undrain ${name}\` gives it work again`,
          ]),
    ];
  });
}
