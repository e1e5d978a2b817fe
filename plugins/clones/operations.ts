/** Implements `host reid`, `prepare-image` and the report of a quarantined machine. */
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { z } from 'zod';
import { refuse } from '../../daemon/base/errors.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import { isInContainer } from '../../daemon/system/container.ts';
import { runTool } from '../../daemon/system/tools.ts';
import commands, { type MachineAnswer } from './commands.ts';
import { clearStateDir, clearSystem } from './image.ts';
import { renewRandomPool } from './random-pool.ts';
import { sightingSchema } from './sightings.ts';
import { witnessKey } from './witness.ts';
import { handle, type ParamsOf } from '../../daemon/operations/handle.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { updateMachine } from '../../daemon/store/machine-file.ts';

const forgetPlan = [
  'stop the containers of Trellis on this machine',
  'delete the keys, secrets and cluster state on this machine, without telling the cluster',
];

export function cloneOperations(tools: HostTools): readonly Operation[] {
  const { address: _, ...reportShape } = sightingSchema.shape;
  return [
    handle(commands['host reid'], (context, given) => reid(tools, context, given)),
    handle(commands['prepare-image'], (context, given) => prepareImage(tools, context, given)),
    handle(commands['machine report'], {
      params: { ...reportShape, signature: z.string().length(128) },
      run: ({ caller }, { host, machine, hardware, recorded, signature }) => {
        const address = (caller.address ?? 'this host').replace(/^::ffff:/, '');
        const report = { host, machine, hardware, recorded };
        return tools.plugin(witnessKey).receive(report, signature, address);
      },
    }),
  ];
}

async function reid(
  tools: HostTools,
  context: OperationContext,
  given: ParamsOf<(typeof commands)['host reid']>,
): Promise<MachineAnswer> {
  const { machine } = tools;
  if (given.keep) {
    if (!machine.isQuarantined()) refuse('this machine is not quarantined', 'run `trellis status`');
    if (!given.dryRun) await machine.resume();
    return {
      plan: ['act as the same host again; the original machine must never run beside this one'],
      next: 'the quarantine has ended; run `trellis status` to check the cluster',
    };
  }
  if (context.node !== null && !given.force)
    refuse(
      `this machine is a member of cluster ${context.node.clusterName} and is not quarantined`,
      'run `trellis leave` to remove it, or add --force if it is a copy of a host that must stay a member',
    );
  if (!given.dryRun) {
    await machine.replaceIdentity();
    renewRandomPool(tools.stateDir(), context.log);
  }
  return {
    plan: [...forgetPlan, 'create a new host key and ID'],
    next: 'this machine has a new identity and belongs to no cluster; reboot it, then join with a new invitation',
  };
}

async function prepareImage(
  tools: HostTools,
  { node }: OperationContext,
  { dryRun }: ParamsOf<(typeof commands)['prepare-image']>,
): Promise<MachineAnswer> {
  if (node !== null)
    refuse(
      `this host belongs to cluster ${node.clusterName}, so an image would contain that cluster's data`,
      'run `trellis leave` first',
    );
  const stateDir = tools.stateDir();
  // A daemon with a private state directory, or in a container, is not in charge of the operating system.
  const ownsSystem = stateDir === '/var/lib/trellis' && !isInContainer();
  const systemFiles = "the system's machine ID, random seed and credential secret";
  const plan = [
    ...(tools.machine.isQuarantined() ? forgetPlan : []),
    "delete this host's key, ID, audit log and random pool",
    ...tools.keysFiles().map((file) => `delete the recovery key in ${basename(file)}`),
    ownsSystem ? `reset ${systemFiles}` : `keep ${systemFiles}, which you must reset yourself`,
  ];
  const next = `the disk is ready to be copied${ownsSystem ? '' : `, except for ${systemFiles}`}; power this machine off now`;
  if (dryRun) return { plan, next };
  await tools.machine.replaceIdentity();
  updateMachine(stateDir, { isImage: true });
  clearStateDir(stateDir);
  if (ownsSystem) {
    // The unit saves a new seed when it stops, which would otherwise happen during the shutdown.
    if (existsSync('/run/systemd/system'))
      await runTool('systemctl', ['stop', 'systemd-random-seed']);
    clearSystem('/');
  }
  return { plan, next };
}
