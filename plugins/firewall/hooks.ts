import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { setFirewall, shownFirewall } from './operations/policy-setting.ts';
import { outgoingSettings } from './operations/outgoing-setting.ts';

export default defineHooks({
  settings: { firewall: { set: setFirewall, show: shownFirewall }, ...outgoingSettings },
});
