/** Facts of this host's instances: what is wanted, what was seen of it, and how it went. Pure. */
import type { InstanceEnd, InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView } from '../api.ts';
import type { Description } from './descriptions.ts';
import { besideOf, servingNameOf } from './places.ts';
import type { Refusal } from './tries.ts';
import type { Situation } from './situations.ts';
import { label } from './labels.ts';
import { portsToServe } from './listeners.ts';
import { deadReason, shortAnswer } from './seen.ts';
import type { Seen } from './seen.ts';

/** Instances in the fact; it must stay below 256 KiB. */
export const instancesMax = 300;
/** Of all texts for people together. A single one gets `textCharsMax` at most. */
const allTextsCharsMax = 60_000;
const textCharsMax = 4_000;

export interface Known {
  readonly view: DesiredView;
  readonly seen: Iterable<Seen>;
  /** Null: the engine answers. */
  readonly engineFault: string | null;
  situationOf(instance: string): Situation | null;
  /** The plugin works on this container, by its name. */
  isBusy(container: string): boolean;
  /** Description that a container was made from, by its labels; null: nobody knows it any more. */
  descriptionOf(labels: Seen['labels']): Description | null;
  /** Has the container that fits this description other content in its files? Absent: no container has files. */
  hasOtherFiles?(desired: DesiredInstance): boolean;
  /** Revision of the content that a container has, by its labels: it changes while the container runs. */
  revisionOfFiles?(labels: Seen['labels']): string | undefined;
  /** Revision of an instance that was tried last and did not serve; null: none. */
  refusalOf(instance: string): Refusal | null;
  /** Is the instance about to end, so that others should get its traffic? */
  isLeaving(instance: string): boolean;
  /** Has the instance come from another host, and does not serve yet? */
  isStarting(instance: string): boolean;
  /** Has a new container taken the place of the old one, and has time left until it must serve? */
  isOnTrial(instance: string): boolean;
  /** By our own probes of a container; null: none is made. */
  probeOf(containerId: string): { health: InstanceFact['health']; answer: string | null } | null;
  /** Why nobody reaches the program at its ports; null: nothing is known against it. */
  idlePortOf(instance: string): string | null;
  lastEndOf(containerId: string): InstanceEnd | null;
  /** Of a job that is not to run again, see `turns.ts`. */
  endOf(desired: DesiredInstance): InstanceEnd | null;
  /** How often it has ended by itself, as far as this daemon has seen: the engine counts only what it starts again itself. */
  endsOf(containerId: string): number;
  addressOf(instance: string): string | null;
  /** Name of its image, as this host said it before: the engine knows that of an older container by its id alone. */
  imageOf(containerId: string): string | null;
}

export function instanceFacts(known: Known): InstanceFact[] {
  const desired = new Map(known.view.instances.map((one) => [one.instance, one]));
  const facts = new Map<string, InstanceFact>();
  const ranks = new Map<string, number>();
  const all = [...known.seen];
  const names = new Set(all.map(({ name }) => name));
  for (const found of all) {
    if (isStandIn(found.name, names)) continue;
    const isGoing = found.reason === deadReason && known.isBusy(found.name);
    const seen: Seen = isGoing ? { ...found, state: 'exited', reason: undefined } : found;
    const instance = seen.labels[label.instance] ?? '';
    const wanted = desired.get(instance);
    const hasRightName = seen.name === wanted?.containerName;
    // A container that somebody has made from a copy of its image is on another network, and no instance.
    if (!hasRightName && seen.address === null) continue;
    // Of several containers of one instance the one that serves counts, then the one with the right name.
    const rank = (seen.isRunning && seen.address !== null ? 2 : 0) + (hasRightName ? 1 : 0);
    if (rank < (ranks.get(instance) ?? 0)) continue;
    ranks.set(instance, rank);
    facts.set(instance, factOf(instance, seen, wanted, known));
  }
  for (const one of known.view.instances)
    if (!facts.has(one.instance)) facts.set(one.instance, absentFact(one, known));
  return fitted(
    [...facts.values()]
      .toSorted((a, b) => (a.instance < b.instance ? -1 : 1))
      .slice(0, instancesMax),
  );
}

/** While an instance is replaced, the container with its own name is the one that serves; without that, the next one. */
function isStandIn(name: string, names: ReadonlySet<string>): boolean {
  const beside = besideOf(name);
  if (beside === null) return false;
  const serving = servingNameOf(name);
  return names.has(serving) || (beside === 'old' && names.has(`${serving}.next`));
}

function factOf(
  instance: string,
  seen: Seen,
  desired: DesiredInstance | undefined,
  known: Known,
): InstanceFact {
  const service = seen.labels[label.service] ?? '';
  const isDue = desired !== undefined && isOtherThan(desired, seen, known);
  const situation = seen.isRunning && !isDue ? null : known.situationOf(instance);
  const isUnknown = known.engineFault !== null;
  const isStopped = desired?.isEnabled === false;
  const isAtRest = desired !== undefined && !isDue && !seen.isRunning && !isStopped;
  // A job may have ended where its project was before, and its container here has never run.
  const past = isAtRest && situation === null ? known.endOf(desired) : null;
  const state = past === null ? seen.state : 'exited';
  const lastEnd = isStopped ? null : (past ?? known.lastEndOf(seen.id));
  const given = situation?.reason;
  // A start that was given up after several tries ended each time, and the last one tells how.
  const tried = given?.startsWith('START_FAILED') === true && lastEnd !== null;
  const why = tried ? `${given}: ${lastEnd.text}` : given;
  const ended = past ?? seen.ended;
  const reason = known.engineFault ?? why ?? reasonOf({ ...seen, ended }, lastEnd);
  // Told with the end itself: until a reconcile has dealt with it, the host would tell of a failure.
  const isJobOver =
    !isDue && state === 'exited' && lastEnd !== null && desired?.whenEnded !== undefined;
  // A server that ends with 0 is about to be refused, and must not count as done until then.
  const isToServe = isJobOver && known.isOnTrial(instance) && portsToServe(desired).length > 0;
  const isDone = isJobOver && lastEnd.exitCode === 0 && !isToServe;
  const isWorkOver = isDone || (isJobOver && desired.whenEnded === 'never');
  const probe = seen.isRunning ? known.probeOf(seen.id) : null;
  const idlePort = seen.isRunning ? known.idlePortOf(instance) : null;
  const made = known.descriptionOf(seen.labels);
  const revision = isDue
    ? (known.revisionOfFiles?.(seen.labels) ?? made?.revision)
    : desired?.revision;
  const refused = known.refusalOf(instance);
  const answer = seen.isRunning ? (probe === null ? seen.engineAnswer : probe.answer) : null;
  return {
    service,
    serviceId: (seen.labels[label.serviceId] ?? '') as InstanceFact['serviceId'],
    slot: instance.slice(service.length + 1),
    instance,
    containerId: seen.id,
    address: seen.address,
    // A container that is to take the place of a running one may fail without harm to that.
    state: isUnknown
      ? 'unknown'
      : situation?.state === 'failed' && !seen.isRunning
        ? 'failed'
        : state,
    health: seen.isRunning ? healthOf(instance, { probe, seen, known }) : 'none',
    image:
      desired?.spec === seen.labels[label.spec]
        ? (desired?.image ?? seen.image)
        : (known.imageOf(seen.id) ?? seen.image),
    spec: seen.labels[label.spec] ?? '',
    ports: desired === undefined ? [] : portsOf({ ...desired, ...made }, known.view),
    lease: seen.labels[label.lease] ?? null,
    sinceMs: seen.sinceMs,
    ...(reason === '' ? {} : { reason }),
    ...saidIn(situation),
    restarts: Math.max(seen.restarts, known.endsOf(seen.id)),
    ...(isDue ? { isDue } : {}),
    ...(revision === undefined ? {} : { revision }),
    ...(known.isLeaving(instance) ? { isLeaving: true as const } : {}),
    ...(refused === null ? {} : { refused }),
    ...(lastEnd === null ? {} : { lastEnd }),
    ...answersIn(answer),
    ...(idlePort === null ? {} : { idlePort }),
    ...(isDone || isReadyJob(seen, desired) ? { isDone: true as const } : {}),
    ...runIn(seen),
    ...(isWorkOver && desired?.work !== undefined ? { endedWork: desired.work } : {}),
  };
}

function isOtherThan(desired: DesiredInstance, { labels }: Seen, known: Known): boolean {
  return desired.spec !== labels[label.spec] || known.hasOtherFiles?.(desired) === true;
}

/** Of a job that has not been due here yet, all is as it should be. */
function isReadyJob({ state }: Seen, desired: DesiredInstance | undefined): boolean {
  return desired?.run?.mayStart === false && state === 'created';
}

function runIn({ labels }: Seen): Pick<InstanceFact, 'run'> {
  const run = labels[label.run];
  return run === undefined ? {} : { run: Number(run) };
}

/** Without a check, nobody else would know that a new container does not serve yet. */
function healthOf(
  instance: string,
  {
    probe,
    seen,
    known,
  }: {
    probe: ReturnType<Known['probeOf']>;
    seen: Seen;
    known: Pick<Known, 'isStarting' | 'isOnTrial'>;
  },
): InstanceFact['health'] {
  const health = probe?.health ?? seen.engineHealth;
  if (health !== 'healthy' && known.isOnTrial(instance)) return 'starting';
  return health === 'none' && known.isStarting(instance) ? 'starting' : health;
}

function answersIn(answer: string | null): Pick<InstanceFact, 'healthAnswer' | 'healthOutput'> {
  if (answer === null) return {};
  const healthAnswer = shortAnswer(answer);
  return healthAnswer === answer ? { healthAnswer } : { healthAnswer, healthOutput: answer };
}

/** '' when there is nothing to explain: it runs, or Trellis has ended it. */
function reasonOf(seen: Seen, lastEnd: InstanceEnd | null): string {
  if (seen.ended === null || lastEnd === null) return seen.reason ?? '';
  const { text } = lastEnd;
  return seen.isLooping ? `CRASH_LOOP: ${text}; the engine starts it again` : `EXITED: ${text}`;
}

function absentFact(desired: DesiredInstance, known: Known): InstanceFact {
  const situation = known.situationOf(desired.instance);
  const reason = known.engineFault ?? situation?.reason ?? '';
  return {
    service: desired.service,
    serviceId: desired.serviceId,
    slot: desired.slot,
    instance: desired.instance,
    containerId: '',
    address: known.addressOf(desired.instance),
    state: known.engineFault === null ? (situation?.state ?? 'waiting') : 'unknown',
    health: 'none',
    image: desired.image,
    spec: desired.spec,
    ports: portsOf(desired, known.view),
    lease: desired.exclusive?.lease ?? null,
    sinceMs: 0,
    ...(reason === '' ? {} : { reason }),
    ...saidIn(situation),
    restarts: 0,
  };
}

function saidIn(situation: Situation | null): Pick<InstanceFact, 'engineSaid'> {
  return situation?.said === undefined ? {} : { engineSaid: situation.said };
}

function portsOf(
  desired: Pick<DesiredInstance, 'service' | 'ports'>,
  view: DesiredView,
): InstanceFact['ports'] {
  const route = view.routes.find(({ service }) => service === desired.service);
  return desired.ports.map(({ name, container, host }) => ({
    name,
    container,
    host: host ?? null,
    number: route?.ports.find((port) => port.name === name)?.number ?? null,
  }));
}

/** Texts are cut off only where so many have one that the fact would become too large. */
function fitted(facts: readonly InstanceFact[]): InstanceFact[] {
  const textsOf = (fact: InstanceFact): number =>
    [
      fact.reason,
      fact.engineSaid,
      fact.lastEnd,
      fact.healthAnswer,
      fact.healthOutput,
      fact.refused,
    ].filter((one) => one !== undefined).length;
  const count = facts.reduce((sum, fact) => sum + textsOf(fact), 0);
  const charsMax = Math.min(textCharsMax, Math.floor(allTextsCharsMax / Math.max(1, count)));
  const cut = (text: string): string =>
    text.length <= charsMax ? text : `${text.slice(0, charsMax - 1)}…`;
  return facts.map((fact) => ({
    ...fact,
    ...(fact.reason === undefined ? {} : { reason: cut(fact.reason) }),
    ...(fact.engineSaid === undefined ? {} : { engineSaid: cut(fact.engineSaid) }),
    ...(fact.lastEnd === undefined
      ? {}
      : { lastEnd: { ...fact.lastEnd, text: cut(fact.lastEnd.text) } }),
    ...(fact.refused === undefined
      ? {}
      : { refused: { ...fact.refused, reason: cut(fact.refused.reason) } }),
    ...(fact.healthAnswer === undefined ? {} : { healthAnswer: cut(fact.healthAnswer) }),
    ...(fact.healthOutput === undefined ? {} : { healthOutput: cut(fact.healthOutput) }),
  }));
}
