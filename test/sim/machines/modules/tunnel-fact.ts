/** There is no WireGuard, so the machines that use iSCSI reach each other at their own addresses. */
import * as real from '../../../../crdt/facts/tunnel-fact.ts';
import { allowVolumes } from '../block/raid.ts';
import { current } from '../kernel.ts';

export function sendsThroughTunnel(stage: real.EncryptionStage | undefined): boolean {
  return !current().machine.onBoot.has(allowVolumes) && real.sendsThroughTunnel(stage);
}
