import { awaitingIsolation } from '../../crdt/projects/isolation.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { setFirewall, shownFirewall } from './operations/policy-setting.ts';
import { outgoingSettings } from './operations/outgoing-setting.ts';

function notIsolated(node: NodeApi): readonly Symptom[] {
  return awaitingIsolation(node.envView()).map(({ name }) => ({
    subject: name,
    objects: objectRefs('project', [name]),
    text: `project ${name} is not isolated: every container can reach its services, and every host opens its published ports`,
    todo: `run \`trellis project isolate ${name}\`, which first lists the connections that would end`,
  }));
}

export default defineHooks({
  settings: { firewall: { set: setFirewall, show: shownFirewall }, ...outgoingSettings },
  checks: [{ code: 'project-not-isolated', find: notIsolated }],
});
