/** Exports copies as iSCSI targets, with a tgtd of Trellis's own. */
import { join } from 'node:path';
import type { PluginContext } from '../../api.ts';
import { ManagedProgram } from '../../shared/managed-program.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { iscsiPort } from '../schema.ts';
import { runTool } from '../../../daemon/system/tools.ts';

export const scsiVendor = 'Trellis';
/** The space for md's superblock and bitmap at the start of a copy. */
export const headerBytes = 4 << 20;

interface Export {
  readonly id: string;
  readonly target: string;
  readonly epoch: number;
  readonly owner: string;
  readonly initiator: string;
  readonly password: string;
}

export class Targets {
  readonly #program: ManagedProgram;
  readonly #socket: string;
  readonly #serialized = oneAtATime();
  /** The exported copies by ID. `label` is set once a target is complete. It is read again when tgtd has restarted. */
  #exported = new Map<string, { readonly tid: number; readonly label: string }>();
  #pid: number | null = null;

  constructor(context: PluginContext, runDir: string) {
    this.#socket = join(runDir, 'socket');
    this.#program = new ManagedProgram(
      context,
      {
        name: 'iscsi',
        description: 'iSCSI target',
        program: 'tgtd',
        purpose: 'offer volumes',
        units: ['tgt.service'],
        // tgtd ignores SIGTERM while it has targets, and has no data of its own to save.
        serviceLines: ['ExecStop=-/bin/kill -KILL $MAINPID', 'SuccessExitStatus=SIGKILL'],
        command: `export TGT_IPC_SOCKET="$run/socket"\nexec tgtd --foreground --iscsi portal=0.0.0.0:${iscsiPort}`,
      },
      { stateDir: context.stateDir, runDir },
    );
  }

  /** Installs and starts tgtd. Returns whether it is running. */
  async keep(): Promise<boolean> {
    return (await this.#program.keep('')) === 'running';
  }

  async remove(): Promise<void> {
    if (!this.#program.isSetUp) return;
    await this.retain(() => false);
    if (this.#pid !== null) await this.#admin('system', 'delete');
    await this.#program.remove();
  }

  /** Exports a copy to one initiator. A target from another epoch is deleted first, which closes its connections. */
  open(copy: Export, file: string): Promise<void> {
    const label = `${copy.owner.slice(0, 12)}-${copy.epoch}`;
    return this.#serialized(async () => {
      await this.#refresh();
      if (this.#pid === null) throw new Error('tgtd is not running');
      if (this.#exported.get(copy.id)?.label === label) return;
      await this.#close(copy.id);
      const tid = 1 + Math.max(0, ...[...this.#exported.values()].map((one) => one.tid));
      const [target, lun] = [[`--tid=${tid}`], [`--tid=${tid}`, '--lun=1']];
      await this.#admin('target', 'new', ...target, `--targetname=${copy.target}`);
      this.#exported.set(copy.id, { tid, label: '' });
      // Without the page cache, a host that uses its own pool cannot deadlock when memory runs short.
      const store = [`--backing-store=${file}`, '--bsoflags=direct', '--blocksize=4096'];
      await this.#admin('logicalunit', 'new', ...lun, ...store);
      const names = `--params=vendor_id=${scsiVendor},product_id=volume,scsi_id=${copy.id},scsi_sn=${copy.id}`;
      await this.#admin('logicalunit', 'update', ...lun, names);
      const user = `--user=${copy.id}`;
      if ((await this.#admin('account', 'show')).includes(copy.id))
        await this.#admin('account', 'delete', user);
      await this.#admin('account', 'new', user, `--password=${copy.password}`);
      await this.#admin('account', 'bind', ...target, user);
      await this.#admin('target', 'bind', ...target, `--initiator-name=${copy.initiator}`);
      // The controller's serial number tells a restarted daemon for whom the target was made.
      await this.#admin('logicalunit', 'update', ...target, '--lun=0', `--params=scsi_sn=${label}`);
      this.#exported.set(copy.id, { tid, label });
    });
  }

  /** Deletes the targets of all other copies. */
  retain(isWanted: (id: string) => boolean): Promise<void> {
    return this.#serialized(async () => {
      await this.#refresh();
      for (const id of this.#exported.keys()) if (!isWanted(id)) await this.#close(id);
    });
  }

  async #close(id: string): Promise<void> {
    const known = this.#exported.get(id);
    if (known === undefined) return;
    await this.#admin('target', 'delete', '--force', `--tid=${known.tid}`);
    this.#exported.delete(id);
  }

  async #refresh(): Promise<void> {
    const pid = await this.#program.pid();
    if (pid === this.#pid) return;
    const listing = pid === null ? '' : await this.#admin('target', 'show');
    const found = listing.matchAll(/^Target (\d+): \S+\.(\w+)$[^]*?SCSI SN: (\S*)/gm);
    this.#exported = new Map(
      found.map(([, tid, id, label]) => [id!, { tid: Number(tid), label: label! }]),
    );
    this.#pid = pid;
  }

  async #admin(mode: string, op: string, ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await runTool(
      'tgtadm',
      ['--lld=iscsi', `--mode=${mode}`, `--op=${op}`, ...args],
      { env: { TGT_IPC_SOCKET: this.#socket }, timeoutMs: 20_000, charsMax: 16 << 20 },
    );
    if (code !== 0) throw new Error(stderr.trim() || 'tgtadm failed');
    return stdout;
  }
}
