/**
 * Applies one configuration change to one or more services, and optionally waits until it has taken effect on all
 * hosts.
 */
import type { Service } from '../../../crdt/objects.ts';
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import { areEquivalent } from '../../../crdt/kinds/object.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { editAndPlan, type EditOptions } from '../planning/planning.ts';
import { portWarnings } from './port-warnings.ts';
import { waitForServices, watchMsDefault } from './waiting.ts';
import { changeIsMade } from '../../answers/wire.ts';
import { envDoc } from '../../node-api.ts';

export interface Change extends Pick<EditOptions, 'env' | 'seenPlan' | 'wait'> {
  readonly noPlan: boolean;
  readonly dryRun: boolean;
  readonly timeoutMs: number | undefined;
  readonly watchMs?: number | undefined;
  readonly now?: boolean;
}

type Puts = (service: Service) => readonly Omit<LeafPut, 'object'>[];

/** The fields that the `start`, `stop` and `restart` commands write. */
export const workPuts = {
  start: () => [{ pointer: '/isEnabled', value: true }],
  // Also cancel a pending manual job run, which would otherwise begin at the next start.
  stop: ({ runAsked }) => [
    { pointer: '/isEnabled', value: false },
    ...(runAsked === undefined ? [] : [{ pointer: '/runAsked', value: null }]),
  ],
  restart: ({ restarts }) => [{ pointer: '/restarts', value: restarts + 1 }],
} satisfies Readonly<Record<string, Puts>>;

interface ServiceEdit extends Pick<Edit, 'source'> {
  readonly services: readonly Service[];
  readonly message: string;
  /** Additional fields to write in the same configuration change. */
  readonly also?: readonly LeafPut[];
}

export async function changeServices(
  context: OperationContext,
  given: Change,
  { services, also = [], ...edit }: ServiceEdit,
  putsOf: Puts,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const reader = node.reader(envDoc(node));
  const puts = services.flatMap((service) => {
    const wanted = putsOf(service).map((put): LeafPut => ({ object: service.id, ...put }));
    // Skip writes that change nothing, because they would look like manual changes at the next `apply`.
    const now = reader.leaves(service.id);
    const after = new Map(now);
    for (const { pointer, value } of wanted) after.set(pointer, value);
    return areEquivalent('service', now, after) ? [] : wanted;
  });
  const { timeoutMs, watchMs = watchMsDefault, noPlan, dryRun, seenPlan } = given;
  const wait = !dryRun && (given.wait || given.watchMs !== undefined);
  const atOnce = given.now === true ? services.map(({ name }) => name) : [];
  const about = services.map(({ source }) => source);
  const options = { wait, timeoutMs, noPlan, dryRun, seenPlan, atOnce, about, changesPlan: true };
  const answer = await editAndPlan(context, options, { ...edit, puts: [...puts, ...also] });
  if (!wait || noPlan) return answer;
  context.progress(changeIsMade, answer.planned?.services);
  const names = services.map(({ name }) => name);
  await waitForServices(context, { services: names, timeoutMs, watchMs });
  const taken = await portWarnings(context, names);
  return { ...answer, warnings: [...(answer.warnings ?? []), ...taken] };
}
