import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { networkWarnings } from './plan/network-warnings.ts';
import { renderFirewall } from './plan/render-firewall.ts';

export default definePlanHooks({ render: renderFirewall, warnings: networkWarnings });
