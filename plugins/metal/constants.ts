export const bootPort = 7443;
export const kernelOptions =
  'console=ttyS0,115200 console=tty0 quiet panic=5 systemd.gpt_auto=0 systemd.ssh_auto=0';
export const slotFiles = ['vmlinuz', 'initrd', 'root.squashfs'] as const;
/** Where an installed host mounts its data partition. */
export const dataMount = '/.data';
export const liveDir = '/run/trellis-live';
export const approvalMs = 86_400_000;
