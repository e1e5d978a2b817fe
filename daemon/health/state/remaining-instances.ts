/**
 * Lists the instances that remain on a host that they are meant to leave, each with the reason, for `trellis host
 * drain`, `plan` and `status`.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { andMore } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { NodeApi } from '../../node-api.ts';
import { isImmediateDrain } from '../../plan/moves/deferred-moves.ts';
import {
  servicesNeedingWindow,
  freezeOf,
  subjectOf,
  type Move,
} from '../../plan/moves/move-blockers.ts';
import { formatNextWindow, type WallTime } from '../../plan/schedule/windows.ts';
import type { LeftWork } from '../../answers/host.ts';
import { exclusiveServices, hostState, instancesOf } from './host-rows.ts';
import { liveInstances, isInstanceReady } from './live-instances.ts';
import { whyItStays } from '../../../crdt/older-reasons.ts';
import { instanceReason } from '../../../crdt/facts/instance-reason.ts';
import { yieldNote } from './yielded-hosts.ts';
import { aliveHosts } from '../../exclusive/members.ts';

/** After this long, `status` reminds the operator that the host is still drained. */
const forgottenMs = 24 * 3_600_000;
const namedMax = 3;

/**
 * Whether an instance on a draining host is expected to stop without operator action, even if its status does not
 * change for a long time.
 */
export function isProgressing({ code }: LeftWork): boolean {
  return code === 'draining' || code === 'job' || code === 'replacement-starting';
}

/** Returns the instances on the host that have not exited, sorted by name. */
export function remainingInstances(
  node: NodeApi,
  host: HostView,
  time: WallTime,
): readonly LeftWork[] {
  const exclusive = exclusiveServices(node);
  return instancesOf(node, host)
    .instances.filter(({ state }) => state !== 'exited')
    .map((fact): LeftWork => {
      const isHeld = exclusive.get(fact.service)?.holder?.host === host.id;
      return { instance: fact.instance, ...reasonOf(node, host, fact, { isHeld, time }) };
    })
    .toSorted((a, b) => compareText(a.instance, b.instance));
}

function handover(node: NodeApi, from: HostView, role = ''): Omit<LeftWork, 'instance'> {
  const notes = aliveHosts(node, role)
    .filter(({ id }) => id !== from.id)
    .map((host) => yieldNote(node, host));
  const note = notes.includes(null) ? null : (notes[0] ?? null);
  return note === null
    ? { stays: false, reason: 'is being handed over' }
    : { stays: false, reason: `waits, because ${note.text}; ${note.todo}` };
}

function reasonOf(
  node: NodeApi,
  host: HostView,
  fact: InstanceFact,
  { isHeld, time }: { readonly isHeld: boolean; readonly time: WallTime },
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
  // The host may hold the service's lease although the plan places the service elsewhere. Check in that case too
  // whether no other host can take it.
  const why =
    place?.host === host.id
      ? whyItStays(plan?.warnings ?? [], title ?? fact.service, host.name)
      : isHeld
        ? whyItStays(plan?.warnings ?? [], `${title}`)
        : null;
  if (why?.code === 'no-target') {
    const todo = `add another eligible host, or cancel the drain with \`trellis host undrain ${host.name}\``;
    return { stays: true, code: why.code, reason: `stays: ${why.text}`, todo };
  }
  if (place?.host === host.id)
    return { stays: true, reason: `stays: ${why?.text ?? unplanned(inputs, host)}` };
  const hold = move !== null && (isHeld || title === undefined) ? holdOf(move, time) : null;
  if (hold !== null && isHeld) return hold;
  const isRunning = fact.run !== undefined && fact.state === 'running';
  if (isHeld && isRunning && !isImmediateDrain(node.envView(), host.id))
    return { stays: false, code: 'job', reason: 'runs until the job finishes (--now stops it)' };
  if (isHeld) return handover(node, host, service?.role);
  if (fact.isLeaving === true || place === undefined)
    return { stays: false, code: 'draining', reason: 'is draining its connections' };
  const target = node.hosts().find(({ id }) => id === place.host);
  const next =
    target && instancesOf(node, target).instances.find((one) => one.instance === fact.instance);
  const todo = replacementAdvice(next, host);
  if (hold !== null && todo === null) return hold;
  const reason = `keeps running until its replacement on ${target?.name ?? place.host} is ready${formatReplacementState(next)}`;
  // Pulling a large image or starting slowly can take minutes.
  const isStarting =
    next?.state === 'pulling' || (next?.state === 'running' && next.health === 'starting');
  return {
    stays: false,
    reason,
    ...(isStarting && { code: 'replacement-starting' }),
    ...(todo === null ? {} : { todo }),
  };
}

/**
 * Explains why an instance cannot move yet: an operator has frozen lease moves, or the maintenance window is closed.
 * Returns null if neither applies.
 */
function holdOf(move: Move, time: WallTime): Omit<LeftWork, 'instance'> | null {
  const freeze = freezeOf(move);
  if (freeze !== null)
    return {
      stays: true,
      code: 'frozen',
      reason: `stays while ${freeze.why}`,
      todo: `unfreeze it with \`${freeze.command}\``,
    };
  const [opens] = servicesNeedingWindow(move).flatMap(
    (one) => formatNextWindow(one, move.view, time) ?? [],
  );
  return opens === undefined
    ? null
    : { stays: true, code: 'window', reason: `is waiting for ${opens} (--now)` };
}

/** Explains why an instance stays on a drained host when the plan has no warning that gives the reason. */
function unplanned(inputs: PlanInputs | undefined, { id }: HostView): string {
  return inputs?.hosts.find((host) => host.id === id)?.isDrained === true
    ? 'it cannot be moved to another host'
    : 'the drain has not been planned yet; see `trellis plan`';
}

export function hasNoTarget({ code }: LeftWork): boolean {
  return code === 'no-target';
}

/** Whether the instance's move is delayed by a maintenance window, a frozen lease or a running job. */
export function isHeldUp(one: LeftWork): boolean {
  return waitsForWindow(one) || one.code === 'job' || one.code === 'frozen';
}

export function waitsForWindow({ code }: LeftWork): boolean {
  return code === 'window';
}

export function todosOf(left: readonly LeftWork[]): readonly string[] {
  return [...new Set(left.flatMap(({ todo }) => todo ?? []))].slice(0, namedMax);
}

export function formatRemaining(left: readonly LeftWork[]): string {
  const named = left.slice(0, namedMax).map(({ instance, reason }) => `${instance} ${reason}`);
  return `${named.join(', ')}${andMore(left.length - namedMax)}`;
}

export interface DrainedHost {
  readonly host: HostView;
  /** Whether every instance that should move has left the host. */
  readonly isDone: boolean;
  /** When the drain began, or null if that was not recorded. */
  readonly sinceMs: number | null;
  /** Whether the drain ends automatically when the host reboots. */
  readonly endsWithBoot: boolean;
  readonly left: readonly LeftWork[];
}

export function drainedHosts(node: NodeApi, time: WallTime): readonly DrainedHost[] {
  const settings = node.envView().hosts;
  return node.hosts().flatMap((host) => {
    const { isDrained = false, drain = {} } = settings.get(host.id) ?? {};
    if (!isDrained || !host.isDrained) return [];
    const state = hostState(node, host);
    if (state !== 'drained' && state !== 'draining') return [];
    return {
      host,
      isDone: state === 'drained',
      sinceMs: drain.sinceMs ?? null,
      endsWithBoot: drain.boot !== undefined,
      left: remainingInstances(node, host, time),
    };
  });
}

/** Returns a status line for each drained host that still runs instances or has been drained for a long time. */
export function drainRemarks(drained: readonly DrainedHost[], wallMs: number): readonly string[] {
  return drained.flatMap(({ host: { name }, isDone, sinceMs, left }) => {
    const stays = left.filter((one) => one.stays);
    const words = [formatRemaining(stays), ...todosOf(stays)].join('; ');
    const lastsMs = wallMs - (sinceMs ?? wallMs);
    const days = Math.floor(lastsMs / 86_400_000);
    const remaining = isDone ? `host ${name} is drained, but` : `remaining on ${name}:`;
    const lines = stays.length === 0 ? [] : [`${remaining} ${words}`];
    const reminder = `host ${name} has been drained for ${days === 1 ? 'a day' : `${days} days`}; run \`trellis host undrain ${name}\` to use it again`;
    return lastsMs < forgottenMs ? lines : [...lines, reminder];
  });
}

/**
 * Formats the state of the replacement instance, such as ' (pulling)' or ' (unhealthy: 404 for /)'. Empty if it is
 * ready or unknown.
 */
function formatReplacementState(next: InstanceFact | undefined): string {
  if (next === undefined) return '';
  const { state, health, reason, healthAnswer } = next;
  if (state !== 'running') return ` (${reason ?? state})`;
  if (health === 'none' || health === 'healthy') return '';
  return health === 'unhealthy' && healthAnswer !== undefined
    ? ` (${health}: ${healthAnswer})`
    : ` (${health})`;
}

/** Returns the operator's next step if the replacement instance is failing, and null otherwise. */
function replacementAdvice(next: InstanceFact | undefined, from: HostView): string | null {
  if (next === undefined) return null;
  const { state, health, service } = next;
  const isFailing =
    state === 'running'
      ? health === 'unhealthy'
      : state === 'failed' || instanceReason(next)?.code === 'CRASH_LOOP';
  if (!isFailing) return null;
  const back = from.isDrained ? `; \`trellis host undrain ${from.name}\` cancels the move` : '';
  return `check \`trellis logs ${service}\`${back}`;
}

export interface WaitingMove {
  readonly instance: string;
  readonly service: string;
  /** The name of the host on which the instance is still running. */
  readonly host: string;
  readonly waitsFor: 'window' | 'successor';
  /** A sentence that explains what the move is waiting for. */
  readonly text: string;
  /** The operator's next step, or null if no action is needed. */
  readonly todo: string | null;
}

/** Finds instances whose replacement is not ready or whose maintenance window is closed. */
export function waitingMoves(node: NodeApi, time: WallTime): readonly WaitingMove[] {
  const committed = node.committedPlan();
  if (committed === null) return [];
  const { inputs, plan } = committed;
  const homes = new Map(plan.placements.map((one) => [`${one.serviceName}-${one.slot}`, one.host]));
  const all = liveInstances(node);
  const away = all.filter(
    ({ host, fact }) => (homes.get(fact.instance) ?? host.id) !== host.id && isInstanceReady(fact),
  );
  if (away.length === 0) return [];
  const services = new Map(inputs.services.map((service) => [service.name, service]));
  const alive = new Map(aliveHosts(node).map(({ id, name }) => [id, name]));
  const atHome = new Map(
    all.flatMap(({ host, fact }) =>
      homes.get(fact.instance) === host.id ? [[fact.instance, fact]] : [],
    ),
  );
  const view = node.envView();
  return away.flatMap(({ host, fact: { instance, service: name } }): WaitingMove[] => {
    const [service, home] = [services.get(name), homes.get(instance)];
    // Skip an instance whose planned host is not alive. It is running as a substitute and is not waiting to move there.
    const to = home === undefined ? undefined : alive.get(home);
    if (service === undefined || to === undefined || subjectOf({ service, inputs }) !== null)
      return [];
    const next = atHome.get(instance);
    const known = { instance, service: name, host: host.name };
    if (next !== undefined) {
      if (isInstanceReady(next)) return [];
      const text = `${instance} on ${host.name} keeps running until its replacement on ${to} is ready${formatReplacementState(next)}`;
      return [{ ...known, waitsFor: 'successor', text, todo: replacementAdvice(next, host) }];
    }
    const [opens] = servicesNeedingWindow({ service, from: host, inputs, view }).flatMap(
      (one) => formatNextWindow(one, view, time) ?? [],
    );
    if (opens === undefined) return [];
    const text = `${instance} will move from ${host.name} to ${to} when its maintenance window opens: ${opens}`;
    return [{ ...known, waitsFor: 'window', text, todo: null }];
  });
}
