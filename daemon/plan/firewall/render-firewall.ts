/** The firewall of one host. Pure. */
import type { DesiredView } from '../../../plugins/api.ts';
import type { HostSurroundings } from '../host-surroundings.ts';

export function renderFirewall(_around: HostSurroundings): Pick<DesiredView, 'firewall'> {
  return {};
}
