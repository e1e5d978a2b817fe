/** Installs and checks what a host needs to use volumes. */
import type { PluginContext } from '../../api.ts';
import { mountProblem } from '../../../daemon/system/container.ts';
import { Installation } from '../../shared/installation.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const recheckMs = 30_000;

export class InitiatorSupport {
  /** Why this host cannot use volumes, or null if it can. */
  problem: string | null = 'checking whether this host can use iSCSI';
  readonly #context: PluginContext;
  readonly #installations: Readonly<Record<string, Installation>>;
  #checkedMs = -Infinity;

  constructor(context: PluginContext) {
    this.#context = context;
    // open-iscsi's own unit would log out at shutdown while services are still writing.
    const [units, purpose] = [['open-iscsi.service'], 'use iSCSI volumes'];
    this.#installations = {
      iscsiadm: new Installation(context, { program: 'iscsiadm', purpose, units }),
      mdadm: new Installation(context, { program: 'mdadm', purpose }),
    };
  }

  async check(): Promise<void> {
    const nowMs = this.#context.clock.monotonicMs();
    if (this.problem === null || nowMs < this.#checkedMs + recheckMs) return;
    this.#checkedMs = nowMs;
    this.problem = await this.#find().catch(reasonOf);
  }

  async #find(): Promise<string | null> {
    const hidden = mountProblem();
    if (hidden !== null) return `volumes cannot be mounted, because ${hidden}`;
    for (const name of ['iscsi_tcp', 'sd_mod', 'raid1'])
      if ((await runTool('modprobe', [name])).code !== 0)
        return `the kernel has no module ${name}, which iSCSI volumes need`;
    for (const [program, installation] of Object.entries(this.#installations)) {
      if (await installation.isReady()) continue;
      // Notice the end of the installation without delay.
      this.#checkedMs = -Infinity;
      return `installing ${program}`;
    }
    return null;
  }
}
