/** `trellis plan` for the current cluster state: the new plan, the active plan's pending moves, and recommendations. */
import type { NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../time-zones.ts';
import type { PlanAnswer } from '../edit-answers.ts';
import { exclusiveServices } from '../hosts/host-rows.ts';
import { drainedHosts, isHeldUp } from '../hosts/remaining-instances.ts';
import { waitingMoves } from '../hosts/waiting-moves.ts';
import { propose } from './planning.ts';
import { adviceToSpread } from './spread.ts';

export function presentPlan(node: NodeApi, wallMs: number): PlanAnswer {
  const advice = adviceToSpread(node);
  const { answer } = propose(node);
  const waiting = waitingMoves(node, { wallMs, offsetOf: zoneOffset }).map(({ text, todo }) =>
    todo === null ? text : `${text}: ${todo}`,
  );
  const exclusive = exclusiveServices(node);
  const held = drainedHosts(node, { wallMs, offsetOf: zoneOffset }).flatMap(({ host, left }) =>
    left
      .filter((one) => isHeldUp(one) && exclusive.has(one.instance.replace(/-0$/, '')))
      .map(({ instance, reason }) => `${instance} on ${host.name} ${reason}`),
  );
  return {
    ...answer,
    warnings: [...answer.warnings, ...waiting, ...held],
    recommendations: advice === null ? [] : [advice],
  };
}
