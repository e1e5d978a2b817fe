/** `trellis live`: audits a machine that has booted from the network, and installs it once an operator approves. */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { join } from 'node:path';
import {
  cleanSerial,
  inspectDisk,
  listBlockDevices,
  type InspectedDisk,
} from '../../shared/block-devices.ts';
import { readValue } from '../../inventory/source.ts';
import { readInterfaces } from '../../inventory/network.ts';
import { liveDir } from '../constants.ts';
import { machineIdOf } from '../machine-id.ts';
import type { Instruction, MachineReport, MachineApproval } from '../records.ts';
import { runSlow } from '../../shared/run-slow.ts';
import { installSystem, readMark, repairSystem } from './install.ts';
import { Provisioners, type LiveConfig } from './provisioners.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { codeBytes, provenKeyOf, writeCode } from '../../../daemon/trust/codes.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

/** Prints a line on every console. */
function announce(text: string): void {
  writeFileSync('/dev/kmsg', `<2>Trellis: ${text.slice(0, 300)}\n`);
}

async function scanDisks(): Promise<InspectedDisk[]> {
  await runSlow('udevadm', 'settle');
  return await Promise.all((await listBlockDevices()).slice(0, 64).map(inspectDisk));
}

async function audit(): Promise<Omit<MachineReport, 'key' | 'storedKeys'>> {
  const source = { root: '/', gaps: [] };
  const dmi = (name: string): Promise<string> => readValue(source, `sys/class/dmi/id/${name}`);
  return {
    state: 'waiting',
    model: `${await dmi('sys_vendor')} ${await dmi('product_name')}`.trim(),
    serial: cleanSerial(await dmi('product_serial')),
    uuid: cleanSerial(await dmi('product_uuid')),
    cpu: cpus()[0]?.model ?? '',
    cores: cpus().length,
    memoryBytes: totalmem(),
    firmware: existsSync('/sys/firmware/efi') ? 'UEFI' : 'BIOS',
    macs: (await readInterfaces(source)).flatMap(({ mac }) => mac ?? []),
    disks: await scanDisks(),
    events: [],
  };
}

async function serve(provisioners: Provisioners): Promise<void> {
  const hardware = await audit();
  const marks = await Promise.all(hardware.disks.map(readMark));
  const all = [
    writeCode(provisioners.config.clusterId, randomBytes(codeBytes), true),
    ...marks.flatMap((mark) => mark?.code ?? []),
  ];
  const codes = new Map(all.map((code) => [provenKeyOf(code) as Hash, code]));
  const [key, ...storedKeys] = [...codes.keys()].filter(Boolean);
  const report: MachineReport = { ...hardware, key: key!, storedKeys };
  const progress = (text: string, state = report.state): void => {
    Object.assign(report, {
      state,
      events: [...report.events, { atMs: Date.now(), text }].slice(-20),
    });
    announce(`machine ${machineIdOf(report.key)}: ${text}`);
  };
  const install = async (approval: MachineApproval): Promise<void> => {
    report.key = approval.key;
    progress(`approved as ${approval.name}`, 'installing');
    try {
      await installSystem(provisioners, approval, codes.get(approval.key)!, progress);
      progress('installed; rebooting', 'installed');
    } catch (error) {
      report.disks = await scanDisks();
      progress(`failed after "${report.events.at(-1)?.text}": ${reasonOf(error)}`, 'failed');
    }
  };
  progress('hardware audit complete');
  for (let isRescue = false; ; await provisioners.timers.pause(1_000)) {
    if (existsSync(join(liveDir, 'repaired'))) progress('repaired; rebooting', 'installed');
    const { state } = report;
    const answer = await provisioners
      .call('/netboot', report)
      .catch((error: unknown) => announce(`no provisioner responds: ${reasonOf(error)}`));
    if (answer === undefined) continue;
    const { action, approval } = JSON.parse(answer) as Instruction;
    if (action === 'rescue' && !isRescue)
      progress('rescue shell; `trellis live repair` rewrites the system and keeps the data');
    isRescue ||= action === 'rescue';
    const isUnwanted =
      action === 'closed' &&
      state === 'waiting' &&
      !isRescue &&
      report.disks.some(({ isEmpty }) => !isEmpty);
    if (state === 'installed' || action === 'reboot' || isUnwanted) break;
    if (state === 'waiting' && approval !== undefined && codes.has(approval.key))
      void install(approval);
  }
  await runSlow('systemctl', 'reboot');
}

async function repair(provisioners: Provisioners, id: string | undefined): Promise<void> {
  const disks = (await scanDisks()).filter((disk) => id === undefined || disk.id === id);
  const marked = await Promise.all(
    disks.map(async (disk) => ({ disk, mark: await readMark(disk) })),
  );
  const found = marked.filter(({ mark }) => mark?.isWritten);
  if (found.length === 0) throw new Error('found no disk that Trellis has installed');
  if (found.length > 1)
    throw new Error(`name the disk to repair: ${found.map(({ disk }) => disk.id).join(' or ')}`);
  const { disk, mark } = found[0]!;
  console.log(`rewriting the system and the boot loader on ${disk.id}`);
  await repairSystem(provisioners, disk, mark!);
  writeFileSync(join(liveDir, 'repaired'), '');
}

try {
  const [command, disk] = process.argv.slice(3);
  const file = join(liveDir, 'config.json');
  if (!existsSync(file) || (command !== 'serve' && command !== 'repair'))
    throw new Error(
      'run `trellis live repair [DISK]` on the console of a host after `trellis hw rescue HOST`',
    );
  const provisioners = new Provisioners(JSON.parse(readFileSync(file, 'utf8')) as LiveConfig);
  await (command === 'serve' ? serve(provisioners) : repair(provisioners, disk));
} catch (error) {
  console.error(`error: ${reasonOf(error)}`);
  process.exitCode = 1;
}
